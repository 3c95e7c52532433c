{{/* `helm upgrade --reuse-values` leaves out the defaults of newer values. The templates read those as optional. */}}

{{- define "penumbra.name" -}}
{{- $chart := .Values.nameOverride | default .Chart.Name -}}
{{- $usual := ternary .Release.Name (printf "%s-%s" .Release.Name $chart) (contains $chart .Release.Name) -}}
{{ .Values.fullnameOverride | default $usual | trunc 40 | trimSuffix "-" }}
{{- end -}}

{{/* The proxies. Workers and jobs have other names, so that no Service selects them. */}}
{{- define "penumbra.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{/* Of an object. Takes `root`, and optionally the `suffix` of its name, `labels` and `annotations`. */}}
{{- define "penumbra.metadata" -}}
{{- $chart := .root.Chart -}}
{{- $labels := dict "app.kubernetes.io/version" $chart.AppVersion "app.kubernetes.io/managed-by" .root.Release.Service
      "helm.sh/chart" (printf "%s-%s" $chart.Name $chart.Version) -}}
name: {{ include "penumbra.name" .root }}{{ with .suffix }}-{{ . }}{{ end }}
labels:
  {{- merge (include "penumbra.selector" .root | fromYaml) $labels (.labels | default dict) (.root.Values.commonLabels | default dict) | toYaml | nindent 2 }}
{{- with merge dict (.annotations | default dict) (.root.Values.commonAnnotations | default dict) }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* The annotations of an object that outlives the release. */}}
{{- define "penumbra.kept" -}}
helm.sh/resource-policy: keep
argocd.argoproj.io/sync-options: Delete=false
{{- end -}}

{{- define "penumbra.tlsSecret" -}}
{{ .Values.tls.secretName | default (printf "%s-tls" (include "penumbra.name" .)) }}
{{- end -}}

{{/* Who may use the admin API: `tokens.yaml` for --admin-tokens, and single tokens for Prometheus and kubectl exec. */}}
{{- define "penumbra.tokensSecret" -}}
{{ .Values.admin.tokensSecret | default (printf "%s-admin" (include "penumbra.name" .)) }}
{{- end -}}

{{- define "penumbra.backupClaim" -}}
{{ .Values.backup.existingClaim | default (printf "%s-backups" (include "penumbra.name" .)) }}
{{- end -}}

{{/* How many pods there are, once it is clear that there may be so many. */}}
{{- define "penumbra.replicas" -}}
{{- $wanted := int .Values.replicas -}}
{{- if lt $wanted 1 -}}
{{- fail (printf "replicas: %v: at least one pod is required. To remove Penumbra, point the applications at the database cluster, then run `helm uninstall`" .Values.replicas) -}}
{{- end -}}
{{- if and (gt $wanted 1) (not .Values.etcd.address) -}}
{{- fail (printf "replicas: %v requires etcd, where the pods share the state of the migrations. Set etcd.address, or set replicas: 1" .Values.replicas) -}}
{{- end -}}
{{- $wanted -}}
{{- end -}}

{{/* How many pods have a Service that outlives a revision. */}}
{{- define "penumbra.reserved" -}}{{ dig "reserved" 3 .Values.cql.service }}{{- end -}}

{{/* "yes" for the pods of a fleet. One pod on etcd is one too, so that others can join it. */}}
{{- define "penumbra.isFleet" -}}{{ if .Values.etcd.address }}yes{{ end }}{{- end -}}

{{/* Where the state is. */}}
{{- define "penumbra.state" -}}
{{- if .Values.etcd.address -}}
etcd://{{ .Values.etcd.address }}/{{ .Release.Namespace }}-{{ include "penumbra.name" . }}
{{- else -}}
/var/lib/penumbra
{{- end -}}
{{- end -}}

{{/* The Service that applications connect to. */}}
{{- define "penumbra.contactPoint" -}}
{{ include "penumbra.name" . }}.{{ .Release.Namespace }}.svc:{{ .Values.cql.port }}
{{- end -}}

{{/* What a pod of a fleet is called towards drivers: its own Service, or an address that hostAliases give it. */}}
{{- define "penumbra.advertised" -}}
{{ ternary "advertised" (printf "%s.svc" .Release.Namespace) (ne .Values.cql.advertise "") }}:{{ .Values.cql.port }}
{{- end -}}

{{/* "yes" if the operator restarts all pods at once for this image. A later image does not inherit that. */}}
{{- define "penumbra.restartsAll" -}}
{{- if eq (dig "check" "restartAllFor" "" .Values.AsMap) (.Values.image.tag | default .Chart.AppVersion | toString) }}yes{{ end -}}
{{- end -}}

{{/* "yes" if the cluster is known to lack Prometheus Operator. Without a cluster, Helm lists no kind at all. */}}
{{- define "penumbra.lacksPrometheusOperator" -}}
{{- $known := .Capabilities.APIVersions -}}
{{- if and ($known.Has "apps/v1/StatefulSet") (not ($known.Has "monitoring.coreos.com/v1")) }}yes{{ end -}}
{{- end -}}

{{/* What Penumbra connects to, by the prefix of its settings. */}}
{{- define "penumbra.legs" -}}
{{- $legs := dict "source" .Values.source "target" .Values.target -}}
{{- if .Values.etcd.address }}{{ $_ := set $legs "state" .Values.etcd }}{{ end -}}
{{- toYaml $legs -}}
{{- end -}}
