{{- $external := .Values.external }}
{{- if $external.enabled }}
{{- range $position, $id := prepend (until (int .Values.replicas) | toStrings) "bootstrap" }}
{{- $isBroker := ne $id "bootstrap" }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "kalda.name" $ }}-external{{ if $isBroker }}-{{ $id }}{{ end }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "kalda.labels" $ | nindent 4 }}
  {{- with $external.annotations }}
  annotations: {{ toJson . | replace "{id}" $id }}
  {{- end }}
spec:
  type: {{ $external.type }}
  publishNotReadyAddresses: true
  {{- with $external.sourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector: {{- include "kalda.selector" $ | nindent 4 }}
    app.kubernetes.io/component: kafka
    {{- if $isBroker }}
    apps.kubernetes.io/pod-index: {{ quote $id }}
    {{- end }}
  ports:
    - name: tcp-external
      port: 9094
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.nodePort $position }}
      {{- end }}
{{- end }}
{{- end }}
