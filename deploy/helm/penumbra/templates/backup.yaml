{{- if (.Values.backup).enabled }}
{{- $name := include "penumbra.name" . }}
{{- $backup := .Values.backup }}
{{- $claims := dict "backups" (include "penumbra.backupClaim" .) }}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (dict "statefulset.kubernetes.io/pod-name" (printf "%s-0" $name))) }}
{{- $beside := dict "restartPolicy" "OnFailure" "affinity" (dict "podAffinity" (dict "requiredDuringSchedulingIgnoredDuringExecution" (list $term))) }}
{{- if not $backup.existingClaim }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{- include "penumbra.metadata" (dict "root" . "suffix" "backups" "annotations" (include "penumbra.kept" . | fromYaml)) | nindent 2 }}
spec:
  accessModes: [ReadWriteOnce]
  {{- with $backup.storageClassName | default .Values.journal.storageClassName }}
  storageClassName: {{ . }}
  {{- end }}
  resources:
    requests:
      storage: {{ $backup.size | default "5Gi" | quote }}
---
{{- if not .Values.maintenance }}
{{- $pod := include "penumbra.pod" (dict "root" . "role" "backup" "command" (list "test" "-w" "/backups") "claims" $claims "spec" $beside) }}
# Most claims are bound by their first pod, and `helm --wait` waits for that. This pod binds it where the first proxy is.
apiVersion: batch/v1
kind: Job
metadata: {{- include "penumbra.metadata" (dict "root" . "suffix" (printf "bind-%.8s" (sha256sum $pod))) | nindent 2 }}
spec:
  template: {{- nindent 4 $pod }}
---
{{- end }}
{{- end }}
{{- /* A single pod has the state on its claim, which a second pod can mount on the same node. */}}
{{- if .Values.etcd.address }}
{{- $_ := unset $beside "affinity" }}
{{- else }}
{{- $_ := set $claims "journal" (printf "journal-%s-0" $name) }}
{{- end }}
apiVersion: batch/v1
kind: CronJob
metadata: {{- include "penumbra.metadata" (dict "root" . "suffix" "backup") | nindent 2 }}
spec:
  schedule: {{ $backup.schedule | default "0 * * * *" | quote }}
  suspend: {{ not (not .Values.maintenance) }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: 600
      ttlSecondsAfterFinished: 300   # a finished pod keeps its claims from being deleted
      template:
        {{- include "penumbra.pod" (dict "root" . "role" "backup" "args" (list "backup" (toString (int ($backup.keep | default 168))))
              "claims" $claims "spec" $beside) | nindent 8 }}
{{- end }}
