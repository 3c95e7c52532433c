apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "penumbra.metadata" (dict "root" .) | nindent 2 }}
spec:
  {{- $given := .Values.podDisruptionBudget.maxUnavailable }}
  maxUnavailable: {{ kindIs "invalid" $given | ternary (ternary 1 0 (gt (int .Values.replicas) 1)) $given }}
  selector:
    matchLabels: {{- include "penumbra.selector" . | nindent 6 }}
