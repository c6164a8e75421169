# The role that this release installs: `authority`, `aggregator` or `party`.
role: ""

# The authority's name in jobs. The default is the name of the release.
name: ""

# The default is 1. More need `database`, with which the default is 3 for an aggregator and 2 for an authority.
replicas: null

image:
  repository: quorate
  # The chart's appVersion by default.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Any other flags of the role. A party's budget and consents are in its store instead (`quorate party decide`). For an authority:
#   min-k: 3
#   require-privacy: true
#   data-set: [books, trips]
settings: {}

# The URL at which clients reach the service. The default is the ingress host, or else the service's name in the cluster.
publicUrl: ""

# Set this before an aggregator's or party's first start. Its pod then runs `quorate join` and waits for invitations on standard
# input. That command gets no `settings`, so name a proxy in `env`.
joining: false

# A party's CronJob. The deadline of a run includes its wait for a job. `quorate month` has its own `deadline` instead.
cron:
  schedule: ""
  timeZone: UTC
  deadlineSeconds: 21600

# With `folder`, a party's CronJob runs `quorate month` there. The folder is on one of `volumeMounts`, must be writable, and has
# schema.toml and the exports. The store needs `quorate party decide --date` first. `settings` here are flags of `quorate month`,
# such as `adapt: true`. Without `folder`, the CronJob runs `quorate party` on the table `settings.data`, which checks no export
# and has no monthly budgets. That suits sums, which need `quorate party decide --vectors`.
month:
  folder: ""
  settings: {}

# The volume of the store. Kubernetes keeps volumes as they were made: say `size` and `storageClass`
# at the first `helm install`. To enlarge a claim, use `kubectl edit pvc`, if its class allows that.
store:
  size: 8Gi
  storageClass: ""

# A volume for `--rollback-guard`, which detects that an older copy of the store has started. Put it on other disks.
# By default a party has one, and an authority without `database`. An upgrade can add it, but the store then needs it for good.
rollbackGuard:
  enabled: null
  size: 64Mi
  storageClass: ""

# Secret with the key that encrypts the secrets in the store. Generate the key with `openssl rand -hex 32`.
storeKey:
  existingSecret: ""
  key: store-key

# PostgreSQL for an aggregator's replicas or an authority's standby. Give postgres://USER:PASSWORD@HOST/NAME in `url` or in a
# Secret. An authority's URL shows in the node's process list, so put its password in the Secret's key `password` instead.
# After you change the URL, restart the pods.
database:
  url: ""
  existingSecret: ""
  key: url

# The S3 bucket for an aggregator's replicas, as s3://BUCKET[/PREFIX]. The Secret must contain AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
vectors:
  url: ""
  region: ""
  endpoint: ""
  existingSecret: ""

# Secret of type kubernetes.io/tls with your own certificate. By default, the service creates its certificates itself.
tls:
  existingSecret: ""

# Secret for mutual TLS, with the keys tls.crt and tls.key. Every command in the pod presents them, and so does the
# ServiceMonitor. A renewed Secret needs no restart. A service reads the roots of its clients from the key ca.crt,
# unless `settings.tls-client-ca` names a file in `volumes`. Name one with cert-manager, which overwrites ca.crt.
mutualTls:
  existingSecret: ""

service:
  type: ClusterIP
  # 7101 for an authority, 7100 for an aggregator.
  port: null
  annotations: {}

# An ingress that terminates TLS. It must accept request bodies of 4 MiB. For ingress-nginx, set the annotation
# nginx.ingress.kubernetes.io/proxy-body-size: 4m
ingress:
  enabled: false
  className: ""
  host: ""
  # Secret with the certificate for the host. The default is the controller's certificate.
  tlsSecret: ""
  # Addresses or networks of the controller's pods. The service accepts plain HTTP only from these addresses.
  proxies: []
  annotations: {}

# For Prometheus Operator. The Secret must contain two keys:
#   token     the output of `quorate token create NAME --role metrics`
#   root.pem  the file of that name in the store
# The token must not end with a line break, so redirect the output to a file and do not edit the file.
# `rules: true` also installs the alert rules. Set it in only one release per cluster.
monitoring:
  existingSecret: ""
  rules: false
  labels: {}

# Allows incoming traffic only to the service's port. To restrict the clients too, list them in `from`, in NetworkPolicy syntax.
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
priorityClassName: ""
# The id of the user and the group that run the service and own its volumes.
userId: 65532
podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}

# Extra variables and volumes for the container, such as a party's data, or SSL_CERT_FILE and your own root certificates.
# Kubernetes may give the files of a claim to the group `userId`, unless the claim is `readOnly`.
env: []
volumes: []
volumeMounts: []
