{{/* A size in bytes, or a duration in nanoseconds. */}}
{{- define "penumbra.amount" -}}
{{- $text := ternary . (toJson .) (kindIs "string" .) -}}
{{- $number := regexFind "^[0-9.]+" $text -}}
{{- $factors := dict "us" 1e3 "ms" 1e6 "s" 1e9 "m" 6e10 "h" 3.6e12 "d" 8.64e13 "k" 1e3 "K" 1e3 "M" 1e6 "G" 1e9 "T" 1e12
      "P" 1e15 "Ki" 0x400 "Mi" 0x100000 "Gi" 0x40000000 "Ti" 0x10000000000 "Pi" 0x4000000000000 -}}
{{- mulf $number (get $factors (trimPrefix $number $text | trimSuffix "B") | default 1) | int64 -}}
{{- end -}}

{{/* `settings` with dotted names, as `live` and `fixed`. A change of a fixed one requires a restart. */}}
{{- define "penumbra.givenSettings" -}}
{{- $flat := dict -}}
{{- range $name, $value := .Values.settings -}}
{{- if kindIs "map" $value -}}
{{- range $member, $inner := $value }}{{ $_ := set $flat (printf "%s.%s" $name $member) $inner }}{{ end -}}
{{- else -}}
{{- $_ := set $flat $name $value -}}
{{- end -}}
{{- end -}}
{{- $schemas := (.Files.Get "files/settings.schema.json" | fromJson).properties -}}
{{- $given := dict "live" dict "fixed" dict -}}
{{- range $name, $value := $flat -}}
{{- if not (kindIs "invalid" $value) -}}
{{- $schema := required (printf "settings.%s: there is no such setting" $name) (get $schemas $name) -}}
{{- $amount := include "penumbra.amount" $value | int64 -}}
{{- with get $schema "x-minimum" -}}
{{- if lt $amount (include "penumbra.amount" . | int64) }}{{ fail (printf "settings.%s: %v is less than %s" $name $value .) }}{{ end -}}
{{- end -}}
{{- with get $schema "x-maximum" -}}
{{- if gt $amount (include "penumbra.amount" . | int64) }}{{ fail (printf "settings.%s: %v is more than %s" $name $value .) }}{{ end -}}
{{- end -}}
{{- $_ := set (get $given (ternary "live" "fixed" (hasKey $schema "x-live"))) $name $value -}}
{{- end -}}
{{- end -}}
{{- toYaml $given -}}
{{- end -}}

{{- define "penumbra.liveSettings" -}}
{{ (include "penumbra.givenSettings" . | fromYaml).live | toYaml }}
{{- end -}}

{{/* The settings that follow from other values. */}}
{{- define "penumbra.ownSettings" -}}
{{- $everywhere := ternary "[::]" "0.0.0.0" (eq (toString .Values.ipFamily) "IPv6") -}}
source: [{{ required "source.address is required: HOST:PORT of the source cluster's Service" .Values.source.address | quote }}]
target: [{{ required "target.address is required: HOST:PORT of the target cluster's Service" .Values.target.address | quote }}]
state: {{ include "penumbra.state" . | quote }}
listen: "{{ $everywhere }}:{{ .Values.cql.port }}"
admin: "{{ $everywhere }}:{{ .Values.admin.port }}"
admin-tokens: /penumbra/admin/tokens.yaml
live-config: /penumbra/live-settings/penumbra.yaml
stop-timeout: {{ int .Values.drain.timeoutSeconds }}s
{{- range $side, $leg := include "penumbra.legs" . | fromYaml }}
{{- if $leg.credentialsSecret }}
{{ $side }}-password-file: /penumbra/{{ $side }}-login/password
{{- end }}
{{- if $leg.tls.caSecret }}
{{ $side }}-tls.ca: /penumbra/{{ $side }}-ca/ca.crt
{{- end }}
{{- end }}
{{- if .Values.tls.enabled }}
listen-tls.cert: /penumbra/tls/tls.crt
listen-tls.key: /penumbra/tls/tls.key
{{- end }}
{{- if .Values.admin.tls.secretName }}
admin-tls.cert: /penumbra/admin-tls/tls.crt
admin-tls.key: /penumbra/admin-tls/tls.key
{{- end }}
{{- if include "penumbra.isFleet" . }}
# Each pod overrides this with a flag.
advertise: {{ include "penumbra.contactPoint" . }}
data: /var/lib/penumbra
proxies:
  {{- range $pod := until (include "penumbra.replicas" . | int) }}
  - {{ include "penumbra.name" $ }}-{{ $pod }}.{{ include "penumbra.advertised" $ }}
  {{- end }}
{{- if .Values.tls.enabled }}
proxies-tls.ca: /penumbra/{{ if .Values.tls.caSecret }}fleet-ca{{ else }}tls{{ end }}/ca.crt
proxies-tls.server-name: {{ .Values.tls.serverName | default (printf "%s.%s.svc" (include "penumbra.name" .) .Release.Namespace) | quote }}
proxies-tls.cert: /penumbra/tls/tls.crt
proxies-tls.key: /penumbra/tls/tls.key
{{- end }}
{{- if .Values.etcd.tls.clientSecret }}
state-tls.cert: /penumbra/state-tls/tls.crt
state-tls.key: /penumbra/state-tls/tls.key
{{- end }}
{{- else }}
advertise: {{ .Values.cql.advertise | default (include "penumbra.contactPoint" .) | quote }}
{{- end }}
{{- end -}}

{{/* The settings file, without the live settings. Takes `root`, the pod's `resources` and its `role`. */}}
{{- define "penumbra.settings" -}}
{{- $given := include "penumbra.givenSettings" .root | fromYaml -}}
{{- $own := include "penumbra.ownSettings" .root | fromYaml -}}
{{- $managed := list "source-user" "source-password" "target-user" "target-password" "state-user" "state-password" "data" "proxies" "fleet-address" "worker" -}}
{{- range $name := keys $given.live $given.fixed -}}
{{- if or (hasKey $own $name) (has $name $managed) -}}
{{- fail (printf "settings.%s is managed by the chart: remove it and use the matching field of values.yaml" $name) -}}
{{- end -}}
{{- end -}}
{{- $file := dict -}}
{{- with get $own "proxies-tls.ca" }}{{ $file = dict "listen-tls.client-ca" . "listen-tls.client-auth" "optional" }}{{ end -}}

{{- $volume := include "penumbra.amount" .root.Values.journal.size | int64 -}}
{{- $quota := get $given.fixed "journal.quota" -}}
{{- if ge (include "penumbra.amount" $quota | int64) $volume -}}
{{- fail (printf "journal.size: %s must exceed settings.journal.quota: %v" .root.Values.journal.size $quota) -}}
{{- end -}}
{{- $room := div (mul $volume 3) 0x400000 -}}
{{- if lt $room 8192 }}{{ $_ := set $file "journal.quota" (printf "%dMiB" (max 1 $room)) }}{{ end -}}

{{- /* Without a CPU limit the process would start a shard, with its buffers, for each core of the node. */ -}}
{{- $resources := .resources | default dict -}}
{{- $request := toString (get ($resources.requests | default dict) "cpu") -}}
{{- if and (float64 (trimSuffix "m" $request)) (not (get ($resources.limits | default dict) "cpu")) -}}
{{- $cpus := divf (trimSuffix "m" $request) (ternary 1000 1 (hasSuffix "m" $request)) | ceil | int -}}
{{- $_ := set $file "shards" (ternary 1 $cpus (eq .role "worker")) -}}
{{- $_ := set $file "background.shards" (ternary $cpus (max 1 (div $cpus 4)) (eq .role "worker")) -}}
{{- end -}}
{{- range $name, $value := merge $own $given.fixed }}{{ $_ := set $file $name $value }}{{ end -}}
{{- toYaml $file -}}
{{- end -}}
