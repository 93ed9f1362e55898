apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "kalda.name" $ | quote }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "kalda.labels" $ | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- if and .Values.racks.label (eq .Values.server "kafka") }}
---
# A broker reads its rack from its machine's labels.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "kalda.globalName" . }}
  labels: {{- include "kalda.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "kalda.globalName" . }}
  labels: {{- include "kalda.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ include "kalda.globalName" . }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "kalda.name" $ | quote }}, namespace: {{ quote .Release.Namespace }}}
{{- end }}
