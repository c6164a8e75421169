# One release is one service: `authority` or `aggregator`.
role: ""

# What jobs call an authority; the release's name by default.
name: ""

# 1, or 3 for an aggregator with `database` and `vectors`. An authority is always alone.
replicas: null

image:
  repository: quorate
  # The chart's appVersion by default.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Flags of the service that this file has no other place for, such as
#   min-k: 3
#   require-privacy: true
#   data-set: [books, trips]
settings: {}

# Where others reach the service; by default the ingress, or else the service's name in the cluster.
publicUrl: ""

# Before an aggregator's first start: its pod runs `quorate join` and waits for lines on its standard input.
joining: false

# The volume of the store. Kubernetes keeps volumes as they were made: say `size`, `storageClass` and whether there is a
# rollback guard at the first `helm install`. To enlarge a claim, use `kubectl edit pvc`, if its class allows that.
store:
  size: 8Gi
  storageClass: ""

# A volume for `--rollback-guard`, which detects that an older copy of the store has started. Put it on other disks.
rollbackGuard:
  enabled: false
  size: 64Mi
  storageClass: ""

# Secret with the key that seals the store, as `openssl rand -hex 32` makes it.
storeKey:
  existingSecret: ""
  key: store-key

# PostgreSQL for an aggregator of several replicas: postgres://USER:PASSWORD@HOST/NAME, here or in a Secret.
# Pods do not notice when it changes: `kubectl rollout restart`.
database:
  url: ""
  existingSecret: ""
  key: url

# Its bucket: s3://BUCKET[/PREFIX]. The Secret has AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
vectors:
  url: ""
  region: ""
  endpoint: ""
  existingSecret: ""

# Secret of the type kubernetes.io/tls, in place of the service's own certificates.
tls:
  existingSecret: ""

service:
  type: ClusterIP
  # 7101 for an authority, 7100 for an aggregator.
  port: null
  annotations: {}

# An ingress that ends TLS. It has to take bodies of 4 MiB: for ingress-nginx that is the annotation
# nginx.ingress.kubernetes.io/proxy-body-size: 4m
ingress:
  enabled: false
  className: ""
  host: ""
  # Secret with the certificate of the host; the controller's own by default.
  tlsSecret: ""
  # Addresses or networks of the controller's pods, which alone may speak plain HTTP to the service.
  proxies: []
  annotations: {}

# For Prometheus' operator: a Secret with `token`, as `quorate token create NAME --role metrics` prints it, and
# `root.pem` of the store. The token must not end with a line break, so redirect the command into a file, not through an
# editor. Only with `rules` it also gets the alerts, which one release of a cluster is enough for.
monitoring:
  existingSecret: ""
  rules: false
  labels: {}

# Only the service's port can be reached, by everybody or by those that `from` lists, as a NetworkPolicy has them.
networkPolicy:
  enabled: false
  from: []

resources:
  requests:
    cpu: 100m
    memory: 128Mi
  limits:
    memory: 1Gi

serviceAccountName: ""
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}

# More for the container, such as SSL_CERT_FILE with a volume for certificates of your own.
env: []
volumes: []
volumeMounts: []
