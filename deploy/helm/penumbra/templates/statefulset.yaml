{{- $name := include "penumbra.name" . -}}
{{- $replicas := include "penumbra.replicas" . | int -}}
{{- $fleet := include "penumbra.isFleet" . -}}
{{- $advertised := splitList "," .Values.cql.advertise | compact -}}
{{- if and $fleet $advertised (ne (len $advertised) $replicas) -}}
{{- fail (printf "cql.advertise: %d addresses for %d pods. Drivers connect to each pod of a fleet: give one address per pod, separated by commas" (len $advertised) $replicas) -}}
{{- end -}}
{{- if and $fleet (regexMatch "[.][0-9]+:|\\[" .Values.cql.advertise) -}}
{{- fail (printf "cql.advertise: %s: give the addresses of a fleet's pods without ports or brackets. They all use cql.port" .Values.cql.advertise) -}}
{{- end -}}

{{- with (lookup "apps/v1" "StatefulSet" .Release.Namespace $name).spec -}}
{{- /* The API server would refuse this too, but name no remedy. */ -}}
{{- $size := (first .volumeClaimTemplates).spec.resources.requests.storage -}}
{{- if ne (include "penumbra.amount" $size) (include "penumbra.amount" $.Values.journal.size) -}}
{{- fail (printf "journal.size: a StatefulSet cannot change its %s. Resize the claims, run `kubectl -n %s delete statefulset %s --cascade=orphan`, which leaves the pods running, and repeat the upgrade" $size $.Release.Namespace $name) -}}
{{- end -}}
{{- end -}}

{{- define "penumbra.proxySpec" -}}
{{ include "penumbra.servingSpec" . }}
{{- if and .Values.etcd.address .Values.cql.advertise }}
hostAliases:
  {{- range $pod, $address := splitList "," .Values.cql.advertise }}
  - ip: {{ $address | quote }}
    hostnames: ["{{ include "penumbra.name" $ }}-{{ $pod }}.advertised"]
  {{- end }}
{{- end }}
{{- if .Values.topologySpreadConstraints }}
topologySpreadConstraints: {{- toYaml .Values.topologySpreadConstraints | nindent 2 }}
{{- else if .Values.etcd.address }}
topologySpreadConstraints:
  - topologyKey: kubernetes.io/hostname
    maxSkew: 1
    whenUnsatisfiable: DoNotSchedule
    nodeTaintsPolicy: Honor   # ignores a node that is being drained
    labelSelector:
      matchLabels: {{- include "penumbra.selector" . | nindent 8 }}
  - topologyKey: topology.kubernetes.io/zone
    maxSkew: 1
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: {{- include "penumbra.selector" . | nindent 8 }}
{{- end }}
{{- end -}}

{{- $args := list "proxy" -}}
{{- $preStop := dict "sleep" (dict "seconds" .Values.drain.delaySeconds) -}}
{{- if $fleet -}}
{{- /* Drivers use each pod's Service, whose address stays. The other pods read the pod's own address in etcd, which is
newer than DNS. An IPv6 address requires the brackets, and an IPv4 address may have them. */ -}}
{{- $args = list "proxy" (printf "--advertise=$(POD_NAME).%s" (include "penumbra.advertised" .)) (printf "--fleet-address=[$(POD_IP)]:%v" .Values.cql.port) -}}
{{- $stop := list "/penumbra/settings/pod" "stop" .Values.drain.delaySeconds (dig "staggerSeconds" 10 .Values.drain) $replicas -}}
{{- $preStop = dict "exec" (dict "command" (toStrings $stop)) -}}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "penumbra.metadata" (dict "root" .) | nindent 2 }}
spec:
  replicas: {{ if .Values.maintenance }}0{{ else }}{{ $replicas }}{{ end }}
  # The first pod may need the others to become ready. A single pod has the same policy, so that it can grow to a fleet.
  podManagementPolicy: Parallel
  serviceName: {{ $name }}-pods
  selector:
    matchLabels: {{- include "penumbra.selector" . | nindent 6 }}
  # The journal holds pending writes, so its claim is never deleted automatically.
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  template:
    {{- include "penumbra.pod" (dict "root" . "role" "proxy" "args" $args "container" (dict "lifecycle" (dict "preStop" $preStop))
          "spec" (include "penumbra.proxySpec" . | fromYaml)) | nindent 4 }}
  volumeClaimTemplates:
    - metadata:
        name: journal
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.journal.storageClassName }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.journal.size | quote }}
