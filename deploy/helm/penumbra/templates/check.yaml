{{- if and (dig "check" "enabled" true .Values.AsMap) (not .Values.maintenance) }}
{{- $name := include "penumbra.name" . }}
{{- $scheme := ternary "https://" "" (ne .Values.admin.tls.secretName "") }}
{{- $pods := printf "%s-pods.%s.svc:%v" $name .Release.Namespace .Values.admin.port }}
{{- $args := list "check" "--replaces" (printf "%s%s-0.%s,%s%s" $scheme $name $pods $scheme $pods) }}
{{- if .Values.etcd.address }}{{ $args = append $args "--fleet-address=[$(POD_IP)]" }}{{ end }}
{{- if include "penumbra.restartsAll" . }}{{ $args = append $args "--restarts-all" }}{{ end }}
{{- $pod := include "penumbra.pod" (dict "root" . "role" "check" "args" $args "spec" (dict "restartPolicy" "Never")) }}
# The new image checks the new settings against the clusters, etcd and the running pods before anything changes. A Job
# is immutable, so its name follows its pod.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "penumbra.metadata" (dict "root" . "suffix" (printf "check-%.8s" (sha256sum $pod)) "annotations"
        (dict "helm.sh/hook" "pre-upgrade,pre-rollback" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded")) | nindent 2 }}
spec:
  backoffLimit: 0
  activeDeadlineSeconds: {{ dig "check" "timeoutSeconds" 240 .Values.AsMap }}   # a missing image or Secret keeps the pod from starting
  ttlSecondsAfterFinished: 3600
  template: {{- nindent 4 $pod }}
{{- end }}
