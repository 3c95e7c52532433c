{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "penumbra.metadata" (dict "root" .) | nindent 2 }}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/instance: {{ quote .Release.Name }}}
    matchExpressions:
      - {key: app.kubernetes.io/name, operator: In, values: [{{ .Chart.Name }}, {{ .Chart.Name }}-worker]}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: cql
      {{- if .Values.cql.allowFrom }}
      from: {{- toYaml .Values.cql.allowFrom | nindent 8 }}
      {{- end }}
    {{- $operators := .Values.admin.allowFrom }}
    {{- if .Values.metrics.serviceMonitor.enabled }}
    {{- $operators = concat $operators .Values.metrics.serviceMonitor.allowFrom }}
    {{- end }}
    {{- if include "penumbra.isFleet" . }}
    # The pods of a fleet forward migrating tenants' requests and admin commands to the leader.
    - ports:
        - port: cql
        - port: admin
      from:
        - podSelector:
            matchLabels: {{- include "penumbra.selector" . | nindent 14 }}
    {{- end }}
    - ports:
        - port: cql
        - port: admin
      from:
        - podSelector:
            matchLabels: {app.kubernetes.io/instance: {{ quote .Release.Name }}}
            matchExpressions:
              - key: app.kubernetes.io/name
                operator: In
                values: [{{ .Chart.Name }}-worker, {{ .Chart.Name }}-check, {{ .Chart.Name }}-test]
    {{- with $operators }}
    - ports:
        - port: admin
      from: {{- toYaml . | nindent 8 }}
    {{- end }}
{{- end }}
