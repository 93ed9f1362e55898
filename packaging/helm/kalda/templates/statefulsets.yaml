{{- $v := .Values }}
{{- $name := include "kalda.name" . }}
{{- $sets := list (dict "name" $name "component" $v.server "firstId" (eq $v.server "kafka" | ternary 0 1)
  "replicas" $v.replicas "resources" $v.resources "storage" $v.storage) }}
{{- if $v.controllers.dedicated }}
  {{- $sets = append $sets (dict "name" (print $name "-controller") "component" "controller" "firstId" 1000
    "replicas" $v.controllers.count "resources" $v.controllers.resources "storage" $v.controllers.storage) }}
{{- end }}

{{- range $sets }}
{{- $context := dict "set" . "Values" $v "Release" $.Release "Chart" $.Chart }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote .name }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "kalda.labels" $ | nindent 4 }}
  annotations:
    kalda/fixed: {{ include "kalda.fixed" $ | quote }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .replicas }}
  {{- with .firstId }}
  ordinals: {start: {{ . }}}
  {{- end }}
  {{- /* No pod is ready before a majority runs. Upgrades still replace one pod at a time. */}}
  podManagementPolicy: Parallel
  minReadySeconds: {{ $v.pod.minReadySeconds }}
  selector:
    matchLabels: {{- include "kalda.setSelector" $context | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "kalda.setSelector" $context | fromYaml) (default dict $v.pod.labels) | toYaml | nindent 8 }}
      {{- with $v.pod.annotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec: {{- include "kalda.serverPod" $context | nindent 6 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: {{ toJson .storage.size }}}
        {{- with .storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ quote .name }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "kalda.labels" $ | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "kalda.setSelector" $context | nindent 6 }}
{{- end }}
