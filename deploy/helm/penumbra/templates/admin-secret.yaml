{{- if not .Values.admin.tokensSecret }}
{{- $name := include "penumbra.tokensSecret" . }}
{{- $kept := (lookup "v1" "Secret" .Release.Namespace $name).data }}
# The first install generates the tokens. Upgrades keep them.
apiVersion: v1
kind: Secret
metadata: {{- include "penumbra.metadata" (dict "root" . "suffix" "admin") | nindent 2 }}
type: Opaque
data:
  {{- if $kept }}
  {{- toYaml $kept | nindent 2 }}
  {{- else }}
  {{- $operator := randAlphaNum 40 }}
  {{- $viewer := randAlphaNum 40 }}
  operator: {{ b64enc $operator }}
  viewer: {{ b64enc $viewer }}
  tokens.yaml: {{ printf "operator: {role: operator, token: %q}\nprometheus: {role: viewer, token: %q}\n" $operator $viewer | b64enc }}
  {{- end }}
{{- end }}
