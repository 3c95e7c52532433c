{{/* `defaults` with the members of `given`. A null removes one. */}}
{{- define "penumbra.overridden" -}}
{{- range $name, $value := .given -}}
{{- if kindIs "invalid" $value }}{{ $_ := unset $.defaults $name }}{{ else }}{{ $_ := set $.defaults $name $value }}{{ end -}}
{{- end -}}
{{- toYaml .defaults -}}
{{- end -}}

{{- define "penumbra.podSecurityContext" -}}
{{- $defaults := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") -}}
{{- /* OpenShift assigns the ids. */ -}}
{{- if not (.Capabilities.APIVersions.Has "security.openshift.io/v1") -}}
{{- $_ := merge $defaults (dict "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532) -}}
{{- end -}}
{{- include "penumbra.overridden" (dict "defaults" $defaults "given" .Values.podSecurityContext) -}}
{{- end -}}

{{- define "penumbra.securityContext" -}}
{{- $defaults := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) -}}
{{- include "penumbra.overridden" (dict "defaults" $defaults "given" .Values.securityContext) -}}
{{- end -}}

{{/* The Secrets by the name of their folder in /penumbra. `ours` marks those that the chart creates. */}}
{{- define "penumbra.secrets" -}}
admin: {name: {{ include "penumbra.tokensSecret" . | quote }}, ours: {{ not .Values.admin.tokensSecret }}}
{{- with .Values.admin.tls.secretName }}
admin-tls: {name: {{ quote . }}}
{{- end }}
{{- if .Values.tls.enabled }}
tls: {name: {{ include "penumbra.tlsSecret" . | quote }}, ours: {{ not .Values.tls.secretName }}}
{{- if and .Values.etcd.address .Values.tls.caSecret }}
fleet-ca: {name: {{ quote .Values.tls.caSecret }}, keys: [ca.crt]}
{{- end }}
{{- end }}
{{- range $side, $leg := include "penumbra.legs" . | fromYaml }}
{{- with $leg.credentialsSecret }}
{{ $side }}-login: {name: {{ quote . }}, keys: [username, password]}
{{- end }}
{{- with $leg.tls.caSecret }}
{{ $side }}-ca: {name: {{ quote . }}, keys: [ca.crt]}
{{- end }}
{{- with $leg.tls.clientSecret }}
{{ $side }}-tls: {name: {{ quote . }}}
{{- end }}
{{- end }}
{{- end -}}

{{/*
The template of every pod. Takes:
  root
  role       proxy, worker, check, test, backup or maintenance
  command    the container's; the default runs files/pod with `args`
  claims     the claims to mount, by the names `journal` and `backups`
  container  more members of the container
  spec       more members of the pod's spec

The settings and the script are annotations. So each pod keeps those of its own revision, whenever it restarts.
*/}}
{{- define "penumbra.pod" -}}
{{- $root := .root -}}
{{- $values := $root.Values -}}
{{- $name := include "penumbra.name" $root -}}
{{- $serves := has .role (list "proxy" "worker") -}}
{{- $isCheck := eq .role "check" -}}
{{- $resources := ternary (($values.workers).resources | default $values.resources) $values.resources (eq .role "worker") -}}
{{- $secrets := include "penumbra.secrets" $root | fromYaml -}}
{{- $claims := .claims | default dict -}}

{{- $labels := include "penumbra.selector" $root | fromYaml -}}
{{- if ne .role "proxy" -}}
{{- $_ := set $labels "app.kubernetes.io/name" (printf "%s-%s" $root.Chart.Name .role) -}}
{{- end -}}
{{- /* The check meets the NetworkPolicy of the revision before. */ -}}
{{- if $isCheck }}{{ $_ := set $labels "penumbra/operator" "true" }}{{ end -}}
{{- $annotations := dict "penumbra/pod" ($root.Files.Get "files/pod")
      "penumbra/settings" (include "penumbra.settings" (dict "root" $root "role" .role "resources" $resources)) -}}
{{- if $isCheck }}{{ $_ := set $annotations "penumbra/live-settings" (include "penumbra.liveSettings" $root) }}{{ end -}}
{{- if $serves }}{{ $_ := merge $annotations $values.podAnnotations }}{{ end -}}
metadata:
  labels: {{- merge $labels $values.podLabels ($values.commonLabels | default dict) | toYaml | nindent 4 }}
  annotations: {{- toYaml $annotations | nindent 4 }}
spec:
  {{- with .spec }}{{ toYaml . | nindent 2 }}{{ end }}
  automountServiceAccountToken: false
  enableServiceLinks: false
  {{- with $values.serviceAccount }}
  {{- /* The check runs before the upgrade creates the account. */}}
  {{- if ternary (not $isCheck) (not (empty .name)) (not (empty .create)) }}
  serviceAccountName: {{ .name | default $name }}
  {{- end }}
  {{- end }}
  securityContext: {{- include "penumbra.podSecurityContext" $root | nindent 4 }}
  {{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
  {{- with get $values $field }}{{ dict $field . | toYaml | nindent 2 }}{{ end }}
  {{- end }}
  containers:
    - name: penumbra
      {{- with $values.image }}
      image: "{{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag | default $root.Chart.AppVersion }}{{ end }}"
      imagePullPolicy: {{ .pullPolicy }}
      {{- end }}
      command: {{ .command | default (list "/penumbra/settings/pod") | toJson }}
      {{- with .args }}
      args: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .container }}{{ toYaml . | nindent 6 }}{{ end }}
      env:
        - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        - {name: STATE, value: {{ include "penumbra.state" $root | quote }}}
        {{- with and $isCheck (get ($values.settings | default dict) "accept-weaker-links") }}
        - {name: WEAKER_LINKS, value: {{ join "," . | quote }}}
        {{- end }}
        # For `kubectl exec ... -- penumbra status`: a user with exec permission can read the mounted tokens anyway.
        - {name: PENUMBRA_TOKEN_FILE, value: /penumbra/admin/operator}
        - name: PENUMBRA_ADMIN
          value: {{ if $values.admin.tls.secretName }}https://{{ end }}{{ ternary "127.0.0.1" (printf "%s-admin.%s.svc" $name $root.Release.Namespace) $serves }}:{{ $values.admin.port }}
        {{- if $values.admin.tls.secretName }}
        - {name: PENUMBRA_ADMIN_CA, value: /penumbra/admin-tls/tls.crt}   # the certificate itself, whoever signed it
        - name: PENUMBRA_ADMIN_SERVER_NAME
          value: {{ required "admin.tls.serverName is required: a DNS name in the certificate of admin.tls.secretName" $values.admin.tls.serverName | quote }}
        {{- end }}
        {{- with $values.extraEnv }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- with $values.extraEnvFrom }}
      envFrom: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if $serves }}
      resources: {{- toYaml $resources | nindent 8 }}
      ports:
        - {name: cql, containerPort: {{ $values.cql.port }}}
        - {name: admin, containerPort: {{ $values.admin.port }}}
      {{- $scheme := ternary "HTTPS" "HTTP" (ne $values.admin.tls.secretName "") }}
      # The admin port opens after the process has contacted both clusters and read the journal.
      startupProbe:
        httpGet: {path: /livez, port: admin, scheme: {{ $scheme }}}
        periodSeconds: 1
        failureThreshold: 600
      livenessProbe:
        httpGet: {path: /livez, port: admin, scheme: {{ $scheme }}}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
      readinessProbe:
        httpGet: {path: /readyz, port: admin, scheme: {{ $scheme }}}
        periodSeconds: 1
        timeoutSeconds: 5
      {{- else }}
      resources:
        requests: {cpu: 10m, memory: 64Mi}
        limits: {cpu: "1", memory: 1Gi}
      {{- end }}
      securityContext: {{- include "penumbra.securityContext" $root | nindent 8 }}
      volumeMounts:
        {{- if or $serves $claims.journal }}
        - {name: journal, mountPath: /var/lib/penumbra}
        {{- end }}
        {{- if $claims.backups }}
        - {name: backups, mountPath: /backups}
        {{- end }}
        {{- range $folder := concat (list "settings" "live-settings") (keys $secrets | sortAlpha) }}
        - {name: {{ $folder }}, mountPath: /penumbra/{{ $folder }}, readOnly: true}
        {{- end }}
        {{- with $values.extraVolumeMounts }}{{ toYaml . | nindent 8 }}{{ end }}
  volumes:
    {{- if eq .role "worker" }}
    - {name: journal, emptyDir: {}}
    {{- end }}
    {{- range $volume, $claim := $claims }}
    - {name: {{ $volume }}, persistentVolumeClaim: {claimName: {{ $claim }}}}
    {{- end }}
    - name: settings
      downwardAPI:
        items:
          - {path: penumbra.yaml, fieldRef: {fieldPath: "metadata.annotations['penumbra/settings']"}}
          - {path: pod, mode: 0555, fieldRef: {fieldPath: "metadata.annotations['penumbra/pod']"}}
    - name: live-settings
      {{- if $isCheck }}
      downwardAPI:
        items:
          - {path: penumbra.yaml, fieldRef: {fieldPath: "metadata.annotations['penumbra/live-settings']"}}
      {{- else }}
      configMap: {name: {{ $name }}-live}
      {{- end }}
    {{- range $folder, $secret := $secrets }}
    - name: {{ $folder }}
      secret:
        secretName: {{ quote $secret.name }}
        defaultMode: 0440
        {{- if and $isCheck $secret.ours }}
        optional: true
        {{- end }}
        {{- with $secret.keys }}
        items:
          {{- range . }}
          - {key: {{ . }}, path: {{ . }}}
          {{- end }}
        {{- end }}
    {{- end }}
    {{- with $values.extraVolumes }}{{ toYaml . | nindent 4 }}{{ end }}
{{- end -}}

{{/* The members of the spec that proxies and workers share. */}}
{{- define "penumbra.servingSpec" -}}
{{- $stagger := ternary (dig "staggerSeconds" 10 .Values.drain) 0 (gt (int .Values.replicas) 1) -}}
terminationGracePeriodSeconds: {{ add .Values.drain.delaySeconds (mul 2 $stagger) .Values.drain.timeoutSeconds 10 }}
affinity:
  {{- if .Values.affinity }}
  {{- toYaml .Values.affinity | nindent 2 }}
  {{- else }}
  podAntiAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
      {{- range $label := list "cassandra.datastax.com/cluster" "scylla/cluster" }}
      - weight: 50
        podAffinityTerm:
          topologyKey: kubernetes.io/hostname
          namespaceSelector: {}
          labelSelector:
            matchExpressions: [{key: {{ $label }}, operator: Exists}]
      {{- end }}
  {{- end }}
{{- end -}}
