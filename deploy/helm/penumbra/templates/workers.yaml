{{- if and (.Values.workers).replicas (not .Values.maintenance) }}
{{- if not .Values.etcd.address }}{{ fail "workers.replicas requires etcd.address, because workers join a fleet" }}{{ end }}
{{- $address := printf "[$(POD_IP)]:%v" .Values.cql.port }}
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "penumbra.metadata" (dict "root" . "suffix" "worker") | nindent 2 }}
spec:
  replicas: {{ .Values.workers.replicas }}
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ .Chart.Name }}-worker
      app.kubernetes.io/instance: {{ .Release.Name }}
  template:
    {{- include "penumbra.pod" (dict "root" . "role" "worker" "spec" (include "penumbra.servingSpec" . | fromYaml)
          "args" (list "worker" (print "--advertise=" $address) (print "--fleet-address=" $address))) | nindent 4 }}
{{- end }}
