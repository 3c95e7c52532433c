{{- $name := include "penumbra.name" . -}}
{{- $service := .Values.cql.service -}}
{{- $kept := include "penumbra.kept" . | fromYaml -}}
{{- $reserved := include "penumbra.reserved" . | int -}}
{{- $used := ternary (include "penumbra.replicas" . | int) 0 (ne .Values.etcd.address "") -}}
# Drivers keep the addresses that they have learned, so these Services outlive the release.
apiVersion: v1
kind: Service
metadata: {{- include "penumbra.metadata" (dict "root" . "annotations" (merge dict $service.annotations $kept)) | nindent 2 }}
spec:
  type: {{ $service.type }}
  selector: {{- include "penumbra.selector" . | nindent 4 }}
  ports:
    - name: cql
      port: {{ .Values.cql.port }}
      targetPort: cql
{{- /* Helm cannot roll back to a kept object that the present revision lacks. So every revision has the kept ones. */}}
{{- range $pod := max $used $reserved | int | until }}
{{- $annotations := merge dict (ternary $service.annotations dict (lt $pod $used)) (ternary $kept dict (lt $pod $reserved)) }}
---
# A stable address of this pod, for drivers.
apiVersion: v1
kind: Service
metadata: {{- include "penumbra.metadata" (dict "root" $ "suffix" (toString $pod) "annotations" $annotations) | nindent 2 }}
spec:
  type: {{ ternary $service.type "ClusterIP" (lt $pod $used) }}
  publishNotReadyAddresses: true   # the pods reach each other before they are ready
  selector:
    {{- include "penumbra.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $pod }}
  ports:
    - name: cql
      port: {{ $.Values.cql.port }}
      targetPort: cql
{{- end }}
---
# For operators and Prometheus, also while the pod is not ready. In a fleet, any pod accepts commands and
# forwards them to the leader.
apiVersion: v1
kind: Service
metadata: {{- include "penumbra.metadata" (dict "root" . "suffix" "admin" "labels" (dict "penumbra/port" "admin")) | nindent 2 }}
spec:
  type: ClusterIP
  publishNotReadyAddresses: true
  selector: {{- include "penumbra.selector" . | nindent 4 }}
  ports:
    - name: admin
      port: {{ .Values.admin.port }}
      targetPort: admin
---
# The StatefulSet's headless Service, which gives each pod a DNS name.
apiVersion: v1
kind: Service
metadata: {{- include "penumbra.metadata" (dict "root" . "suffix" "pods") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "penumbra.selector" . | nindent 4 }}
  ports:
    - name: cql
      port: {{ .Values.cql.port }}
