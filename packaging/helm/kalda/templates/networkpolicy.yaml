{{- if .Values.networkPolicy }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "kalda.name" $ | quote }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "kalda.labels" $ | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "kalda.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/instance: {{ include "kalda.name" $ | quote }}
    - ports:
        - port: {{ include "kalda.clientPort" . }}
        - port: 9404
        {{- if include "kalda.hasRegistry" . }}
        - port: 8081
        {{- end }}
        {{- if .Values.external.enabled }}
        - port: 9094
        {{- end }}
      {{- with .Values.networkPolicyPeers }}
      from: {{ toJson . }}
      {{- end }}
{{- end }}
