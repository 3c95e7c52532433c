{{- if and .Values.tls.enabled (not .Values.tls.secretName) }}
{{- $name := include "penumbra.name" . }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {{- include "penumbra.metadata" (dict "root" .) | nindent 2 }}
spec:
  secretName: {{ include "penumbra.tlsSecret" . }}
  issuerRef: {{- required "tls.certManager.issuerRef is required when tls.enabled is true and tls.secretName is empty" (.Values.tls.certManager.issuerRef | default "") | toYaml | nindent 4 }}
  dnsNames:
    {{- /* The Java driver verifies the name that a reverse lookup of a pod's Service returns. */}}
    {{- $services := list $name }}
    {{- range $pod := max .Values.replicas (include "penumbra.reserved" .) | int | until }}
    {{- $services = append $services (printf "%s-%d" $name $pod) }}
    {{- end }}
    {{- range $services }}
    - {{ . }}
    - {{ . }}.{{ $.Release.Namespace }}
    - {{ . }}.{{ $.Release.Namespace }}.svc
    - {{ . }}.{{ $.Release.Namespace }}.svc.{{ $.Values.clusterDomain | default "cluster.local" }}
    {{- end }}
    {{- range .Values.tls.certManager.dnsNames }}
    - {{ . | quote }}
    {{- end }}
  {{- with .Values.tls.certManager.ipAddresses }}
  ipAddresses: {{- toYaml . | nindent 4 }}
  {{- end }}
  usages: [server auth{{ if include "penumbra.isFleet" . }}, client auth{{ end }}]
{{- end }}
