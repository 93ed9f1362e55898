# The pods' names. Nodes must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "kalda.name" $ }}-nodes
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "kalda.labels" $ | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "kalda.selector" . | nindent 4 }}
  ports:
    - {name: tcp-client, port: {{ include "kalda.clientPort" . }}}
    {{- if eq .Values.server "kafka" }}
    - {name: tcp-internal, port: 9091}
    - {name: tcp-controller, port: 9093}
    {{- else }}
    - {name: tcp-quorum, port: 2888}
    - {name: tcp-election, port: 3888}
    {{- end }}
---
# The clients' address. It leads only to ready pods, because many clients have no other address to try.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "kalda.name" $ | quote }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "kalda.labels" $ | nindent 4 }}
spec:
  publishNotReadyAddresses: false
  selector: {{- include "kalda.selector" . | nindent 4 }}
    app.kubernetes.io/component: {{ .Values.server }}
  ports:
    - {name: tcp-client, port: {{ include "kalda.clientPort" . }}}
    {{- if eq .Values.server "kafka" }}
    - {name: tcp-internal, port: 9091}
    {{- end }}
    - {name: console, port: 9404}
    {{- if include "kalda.hasRegistry" . }}
    - {name: registry, port: 8081}
    {{- end }}
