{{- define "quorate.selector" -}}
app.kubernetes.io/name: quorate
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "quorate.labels" -}}
{{ include "quorate.selector" . }}
app.kubernetes.io/component: {{ .Values.role }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{- /* Not empty if the state lies in PostgreSQL and S3. */}}
{{- define "quorate.shared" -}}
{{- if and (eq .Values.role "aggregator") (or .Values.database.url .Values.database.existingSecret) }}yes{{ end }}
{{- end }}

{{- /* Not empty for an authority in PostgreSQL. */}}
{{- define "quorate.standby" -}}
{{- if and (eq .Values.role "authority") (or .Values.database.url .Values.database.existingSecret) }}yes{{ end }}
{{- end }}

{{- /* Not empty if a CronJob starts the pods. */}}
{{- define "quorate.scheduled" -}}
{{- if and (eq .Values.role "party") (not .Values.joining) }}yes{{ end }}
{{- end }}

{{- /* The folder of `quorate month`, if the CronJob runs that. `--reuse-values` can leave out a newer key. */}}
{{- define "quorate.month" -}}
{{- if include "quorate.scheduled" . }}{{ (.Values.month).folder | default "" }}{{ end }}
{{- end }}

{{- define "quorate.replicas" -}}
{{- if .Values.joining }}1
{{- else if .Values.replicas }}{{ .Values.replicas }}
{{- else if include "quorate.shared" . }}3
{{- else if include "quorate.standby" . }}2
{{- else }}1
{{- end }}
{{- end }}

{{- define "quorate.port" -}}
{{ ternary 7101 7100 (eq .Values.role "authority") }}
{{- end }}

{{- define "quorate.address" -}}
{{ .Release.Name }}.{{ .Release.Namespace }}.svc:{{ .Values.service.port | default (include "quorate.port" .) }}
{{- end }}

{{- define "quorate.url" -}}
{{- if .Values.publicUrl }}{{ .Values.publicUrl }}
{{- else if .Values.ingress.enabled }}https://{{ .Values.ingress.host }}
{{- else }}https://{{ include "quorate.address" . }}
{{- end }}
{{- end }}

{{- /* The values of the rollback guard. Its volume is called `witness`, so that upgrades find it. */}}
{{- define "quorate.rollbackGuard" -}}
{{- $guard := deepCopy (.Values.rollbackGuard | default dict) }}
{{- /* Services that set `enabled` have the guard as a claim template. No upgrade can add or remove one. */}}
{{- $_ := set $guard "isTemplate" (and (ne .Values.role "party") (eq (toString $guard.enabled) "true")) }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
  {{- $_ := set $guard "isTemplate" (gt (len (.spec.volumeClaimTemplates | default list)) 1) }}
{{- end }}
{{- if not (kindIs "bool" $guard.enabled) }}
  {{- $isNeeded := and (ne .Values.role "aggregator") (not (include "quorate.standby" .)) }}
  {{- $_ := set $guard "enabled" (or $isNeeded $guard.isTemplate) }}
{{- end }}
{{- toYaml $guard }}
{{- end }}

{{- /* Refuses what the schema cannot: values that do not go together. */}}
{{- define "quorate.check" -}}
{{- $replicas := int (include "quorate.replicas" .) }}
{{- $shared := include "quorate.shared" . }}
{{- $standby := include "quorate.standby" . }}
{{- if eq .Values.role "party" }}
  {{- with .Values }}
    {{- if or (gt $replicas 1) .database.url .database.existingSecret .vectors.url .publicUrl .tls.existingSecret .ingress.enabled .monitoring.existingSecret }}
      {{- fail "`replicas`, `database`, `vectors`, `publicUrl`, `tls`, `ingress` and `monitoring` are for services: omit them for a party" }}
    {{- end }}
    {{- if not (or .joining (and .cron.schedule (or (.month).folder .settings.data))) }}
      {{- fail "a party needs `cron.schedule`, and in `month.folder` or `settings.data` a path on one of its `volumeMounts`" }}
    {{- end }}
    {{- if and (.month).folder (or .settings.data .settings.model (index .settings "auto-join")) }}
      {{- fail "`quorate month` chooses the table, the job and the model's file: remove `data`, `model` and `auto-join` from `settings`" }}
    {{- end }}
  {{- end }}
{{- else if eq .Values.role "authority" }}
  {{- if .Values.vectors.url }}
    {{- fail "`vectors` are for an aggregator: an authority with a standby needs only `database`" }}
  {{- end }}
  {{- if and (gt $replicas 1) (not $standby) }}
    {{- fail "an authority cannot be replicated: leave `replicas` at 1, or set `database` for a standby" }}
  {{- end }}
  {{- if regexMatch "://[^/@]*:[^/]*@|[?&]password=" (.Values.database.url | default "") }}
    {{- fail "an authority's `database.url` shows in the node's process list: use `database.existingSecret` with the keys `url` and `password`" }}
  {{- end }}
  {{- with lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
    {{- if and $standby (not (contains "AUTHORITY_DATABASE" (toJson .spec.template))) }}
      {{- fail "this authority's store is on a volume, so a standby would start with other keys: uninstall the release, run `quorate store copy` on its volumes, and install it with `database`" }}
    {{- end }}
  {{- end }}
  {{- if .Values.joining }}
    {{- fail "`joining` is for an aggregator or a party: an authority joins while it runs, by `quorate join`" }}
  {{- end }}
{{- else }}
  {{- if ne (eq $shared "") (eq .Values.vectors.url "") }}
    {{- fail "`database` and `vectors.url` go together: set both, or none" }}
  {{- end }}
  {{- if and (gt $replicas 1) (not $shared) }}
    {{- fail "several replicas need `database` and `vectors.url`, where they share their state" }}
  {{- end }}
{{- end }}
{{- if and (or $shared $standby) (include "quorate.rollbackGuard" . | fromYaml).enabled }}
  {{- fail "`rollbackGuard` applies only to a store on a volume: disable it if you set `database`" }}
{{- end }}
{{- if and (.Values.month).folder (ne .Values.role "party") }}
  {{- fail "`month` is for a party: omit it for a service" }}
{{- end }}
{{- if and (.Values.mutualTls).existingSecret .Values.ingress.enabled }}
  {{- fail "an ingress terminates TLS, so no client's certificate would arrive: with `mutualTls`, use a `service` of type LoadBalancer" }}
{{- end }}
{{- if and .Values.database.url .Values.database.existingSecret }}
  {{- fail "set `database.url` or `database.existingSecret`, not both" }}
{{- end }}
{{- if and .Values.ingress.enabled (not (and .Values.ingress.host .Values.ingress.proxies)) }}
  {{- fail "an ingress needs `ingress.host`, and in `ingress.proxies` the addresses of its controller" }}
{{- end }}
{{- end }}

{{- /* Turns settings into flags, as the JSON object {"list": […]}. */}}
{{- define "quorate.flags" -}}
{{- $flags := list }}
{{- range $name, $value := . }}
  {{- if kindIs "bool" $value }}
    {{- if $value }}
      {{- $flags = append $flags (printf "--%s" $name) }}
    {{- end }}
  {{- else }}
    {{- range (kindIs "slice" $value | ternary $value (list $value)) }}
      {{- /* As JSON a large number has no exponent. */}}
      {{- $flags = append $flags (printf "--%s=%s" $name (kindIs "string" . | ternary . (toJson .))) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- toJson (dict "list" $flags) }}
{{- end }}

{{- define "quorate.args" -}}
{{- $args := list "--store=/var/lib/quorate" }}
{{- if .Values.storeKey.existingSecret }}
  {{- $args = append $args "--store-key=/etc/quorate/key/store-key" }}
{{- end }}
{{- if (include "quorate.rollbackGuard" . | fromYaml).enabled }}
  {{- $args = append $args "--rollback-guard=/var/lib/witness" }}
{{- end }}
{{- if .Values.joining }}
  {{- $args = prepend $args "join" }}
{{- else }}
  {{- if eq .Values.role "authority" }}
    {{- $args = append $args (printf "--name=%s" (.Values.name | default .Release.Name)) }}
    {{- if include "quorate.standby" . }}
      {{- $args = append $args "--database=$(AUTHORITY_DATABASE)" }}
    {{- end }}
  {{- else if include "quorate.month" . }}
    {{- $args = concat (list "month") (include "quorate.flags" .Values.month.settings | fromJson).list (list "--") $args }}
  {{- else }}
    {{- $args = prepend $args .Values.role }}
  {{- end }}
  {{- if ne .Values.role "party" }}
    {{- $args = append $args (printf "--listen=0.0.0.0:%s" (include "quorate.port" .)) }}
    {{- $args = append $args (printf "--public-url=%s" (include "quorate.url" .)) }}
    {{- if and (.Values.mutualTls).existingSecret (not (hasKey (.Values.settings | default dict) "tls-client-ca")) }}
      {{- $args = append $args "--tls-client-ca=/etc/quorate/client/ca.crt" }}
    {{- end }}
  {{- end }}
  {{- if .Values.tls.existingSecret }}
    {{- $args = concat $args (list "--tls-cert=/etc/quorate/tls/tls.crt" "--tls-key=/etc/quorate/tls/tls.key") }}
  {{- end }}
  {{- if .Values.ingress.enabled }}
    {{- range .Values.ingress.proxies }}
      {{- $args = append $args (printf "--behind-proxy=%s" .) }}
    {{- end }}
  {{- end }}
  {{- $args = concat $args (include "quorate.flags" .Values.settings | fromJson).list }}
{{- end }}
{{- toYaml $args }}
{{- end }}

{{- define "quorate.claim" -}}
{{- $volume := last . -}}
- metadata:
    name: {{ first . }}
  spec:
    accessModes: [ReadWriteOnce]
    {{- with $volume.storageClass }}
    storageClassName: {{ . }}
    {{- end }}
    resources:
      requests:
        storage: {{ $volume.size }}
{{- end }}
