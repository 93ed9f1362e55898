{{- $name := include "kalda.name" . }}
{{- range include "kalda.sets" . | fromYamlArray }}
{{- $context := set (omit $ "set") "set" . }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote .name }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "kalda.labels" $ | nindent 4 }}
  annotations:
    kalda/fixed: {{ include "kalda.fixed" $ | quote }}
    kalda/pods: {{ include "kalda.podsChecksum" $ | quote }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .replicas }}
  {{- with .firstId }}
  ordinals: {start: {{ . }}}
  {{- end }}
  {{- /* No pod is ready before a majority runs. Upgrades still replace one pod at a time. */}}
  podManagementPolicy: Parallel
  {{- if include "kalda.hasOldImage" $ }}
  minReadySeconds: {{ $.Values.pod.minReadySeconds }}
  {{- end }}
  selector:
    matchLabels: {{- include "kalda.setSelector" $context | nindent 6 }}
  template: {{- include "kalda.podTemplate" $context | nindent 4 }}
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
