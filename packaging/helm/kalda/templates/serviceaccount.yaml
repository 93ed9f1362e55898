apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "kalda.name" $ | quote }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "kalda.labels" $ | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
---
# A pod that has started looks up which pod a rollout replaces next. The list has room for pods that `kubectl scale` adds.
{{- $sets := list }}
{{- $pods := list }}
{{- range $set := include "kalda.sets" . | fromYamlArray }}
  {{- $sets = append $sets $set.name }}
  {{- range until (div $set.replicas 16 | add1 | mul 16 | int) }}
    {{- $pods = append $pods (printf "%s-%d" $set.name (add $set.firstId .)) }}
  {{- end }}
{{- end }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "kalda.name" $ }}-rollout
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "kalda.labels" $ | nindent 4 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: {{ toJson $sets }}, verbs: [get]}
  - {apiGroups: [""], resources: [pods], resourceNames: {{ toJson $pods }}, verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "kalda.name" $ }}-rollout
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "kalda.labels" $ | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ include "kalda.name" $ }}-rollout}
subjects:
  - {kind: ServiceAccount, name: {{ include "kalda.name" $ | quote }}, namespace: {{ quote .Release.Namespace }}}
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
