# The hooks read and annotate the StatefulSet. Argo CD runs them at the first sync too, so it must create these earlier.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "kalda.name" $ }}-hooks
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "kalda.labels" $ | nindent 4 }}
  annotations: {argocd.argoproj.io/sync-wave: "-2"}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "kalda.name" $ }}-hooks
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "kalda.labels" $ | nindent 4 }}
  annotations: {argocd.argoproj.io/sync-wave: "-2"}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ include "kalda.name" $ | quote }}], verbs: [get, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "kalda.name" $ }}-hooks
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "kalda.labels" $ | nindent 4 }}
  annotations: {argocd.argoproj.io/sync-wave: "-2"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ include "kalda.name" $ }}-hooks}
subjects:
  - {kind: ServiceAccount, name: {{ include "kalda.name" $ }}-hooks, namespace: {{ quote .Release.Namespace }}}
