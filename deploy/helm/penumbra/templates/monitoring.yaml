{{- $hasOperator := not (include "penumbra.lacksPrometheusOperator" .) }}
{{- with .Values.metrics.serviceMonitor }}
{{- if and .enabled $hasOperator }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {{- include "penumbra.metadata" (dict "root" $ "labels" .labels) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "penumbra.selector" $ | nindent 6 }}
      penumbra/port: admin
  endpoints:
    - port: admin
      path: /metrics
      interval: {{ .interval }}
      {{- with $.Values.admin.tls }}
      {{- if .secretName }}
      scheme: https
      tlsConfig:
        ca:
          secret:
            name: {{ .secretName }}
            key: tls.crt
        serverName: {{ .serverName }}
      {{- end }}
      {{- end }}
      authorization:
        credentials:
          name: {{ include "penumbra.tokensSecret" $ }}
          key: viewer
---
{{- end }}
{{- end }}
{{- with .Values.metrics.rules }}
{{- if and .enabled $hasOperator }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{- include "penumbra.metadata" (dict "root" $ "labels" .labels) | nindent 2 }}
spec:
  {{- $.Files.Get "files/rules.yaml" | nindent 2 }}
---
{{- end }}
{{- end }}
{{- with .Values.metrics.dashboard }}
{{- if .enabled }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "penumbra.metadata" (dict "root" $ "suffix" "dashboard" "labels" .labels) | nindent 2 }}
data:
  penumbra.json: |
    {{- $.Files.Get "files/dashboard.json" | nindent 4 }}
{{- end }}
{{- end }}
