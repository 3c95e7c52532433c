# The running pods apply changes of this file. All other settings are part of the pods' template.
apiVersion: v1
kind: ConfigMap
metadata: {{- include "penumbra.metadata" (dict "root" . "suffix" "live") | nindent 2 }}
data:
  penumbra.yaml: |
    {{- include "penumbra.liveSettings" . | nindent 4 }}
