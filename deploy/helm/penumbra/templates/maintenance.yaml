{{- if .Values.maintenance }}
{{- $claims := dict "journal" (printf "journal-%s-0" (include "penumbra.name" .)) }}
{{- if (.Values.backup).enabled }}{{ $_ := set $claims "backups" (include "penumbra.backupClaim" .) }}{{ end }}
# An idle pod with the volumes of the first proxy, for commands that require a stopped server.
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "penumbra.metadata" (dict "root" . "suffix" "maintenance") | nindent 2 }}
spec:
  strategy: {type: Recreate}
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ .Chart.Name }}-maintenance
      app.kubernetes.io/instance: {{ .Release.Name }}
  template:
    {{- include "penumbra.pod" (dict "root" . "role" "maintenance" "command" (list "sleep" "infinity") "claims" $claims
          "spec" (dict "terminationGracePeriodSeconds" 1)) | nindent 4 }}
{{- end }}
