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
# The clients' address. Brokers still serve while none is ready, as with full disks or without a quorum, and their clients
# try again if they reach a pod that is down. So only an ensemble's address is limited to ready pods.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "kalda.name" $ | quote }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "kalda.labels" $ | nindent 4 }}
spec:
  publishNotReadyAddresses: {{ eq .Values.server "kafka" }}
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
{{- if eq .Values.server "kafka" }}
---
# The address for HTTP clients, many of which do not try again. It leads only to ready pods.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "kalda.name" $ }}-http
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "kalda.labels" $ | nindent 4 }}
spec:
  selector: {{- include "kalda.selector" . | nindent 4 }}
    app.kubernetes.io/component: kafka
  ports:
    - {name: console, port: 9404}
    {{- if include "kalda.hasRegistry" . }}
    - {name: registry, port: 8081}
    {{- end }}
{{- end }}
