{{- $pod := include "penumbra.pod" (dict "root" . "role" "test" "args" (list "query" (include "penumbra.contactPoint" .))
      "spec" (dict "restartPolicy" "Never")) | fromYaml }}
{{- $_ := set $pod.metadata.annotations "helm.sh/hook" "test" }}
{{- $_ := set $pod.metadata "name" (printf "%s-test-%.8s" (include "penumbra.name" .) (toYaml $pod | sha256sum)) }}
# `helm test` sends a query through the Service.
apiVersion: v1
kind: Pod
{{ toYaml $pod }}
