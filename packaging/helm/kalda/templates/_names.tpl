{{/* The name of the StatefulSet and of the clients' Service. As a dependency, the chart must not take its parent's name. */}}
{{- define "kalda.name" -}}
{{ .Release.Name }}{{ if not .Chart.IsRoot }}-{{ .Chart.Name }}{{ end }}
{{- end }}

{{/* The name of objects that have no namespace. */}}
{{- define "kalda.globalName" -}}
kalda.{{ .Release.Namespace }}.{{ include "kalda.name" . }}
{{- end }}

{{/* What follows a pod's name in DNS. */}}
{{- define "kalda.domain" -}}
{{ include "kalda.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "kalda.serviceHost" -}}
{{ include "kalda.name" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{/* Where hooks and probes reach the brokers. The Service may lead to a pod that is down. */}}
{{- define "kalda.brokers" -}}
{{ include "kalda.serviceHost" . }}:9091,{{ include "kalda.name" . }}-0.{{ include "kalda.domain" . }}:9091
{{- end }}

{{- define "kalda.clientPort" -}}
{{ if eq .Values.server "kafka" }}9092{{ else if .Values.tls.secret }}2281{{ else }}2181{{ end }}
{{- end }}

{{/* The scheme of port 9404. With tls.clientAuth, ZooKeeper's HTTPS would demand a certificate, which probes do not have. */}}
{{- define "kalda.httpScheme" -}}
{{- $demandsCertificate := and (eq .Values.server "zookeeper") .Values.tls.clientAuth -}}
{{ if and .Values.tls.secret (not $demandsCertificate) }}https{{ else }}http{{ end }}
{{- end }}

{{/* Not empty if the brokers serve a schema registry. Values that are reused from an older chart lack the section. */}}
{{- define "kalda.hasRegistry" -}}
{{ if and (eq .Values.server "kafka") (.Values.schemaRegistry).enabled }}true{{ end }}
{{- end }}

{{/* Not empty if the values keep the image of Kalda 0.4, which refuses newer options and has no port 9403. */}}
{{- define "kalda.hasOldImage" -}}
{{ if regexMatch `^v?0\.4\b` (default "" .Values.image.tag) }}true{{ end }}
{{- end }}

{{/* Selects every server of the release. */}}
{{- define "kalda.selector" -}}
app.kubernetes.io/name: kalda
app.kubernetes.io/instance: {{ include "kalda.name" . | quote }}
{{- end }}

{{- define "kalda.labels" -}}
{{ include "kalda.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* 16 bytes in base64. The last character holds only two bits, so it cannot be any hexadecimal digit. */}}
{{- define "kalda.clusterId" -}}
{{ .Values.clusterId | default (printf "%.21sA" (include "kalda.globalName" . | sha256sum)) }}
{{- end }}

{{/* The values on which all nodes must agree, so that no rolling upgrade can change them. Keep this text stable. */}}
{{- define "kalda.fixed" -}}
server={{ .Values.server }} tls={{ not (empty .Values.tls.secret) }} clusterDomain={{ .Values.clusterDomain }}
{{- if eq .Values.server "kafka" }} clusterId={{ include "kalda.clusterId" . }}
{{- with .Values.controllers }} controllers.count={{ .count }} controllers.dedicated={{ .dedicated }}{{ end }}
{{- else }} replicas={{ .Values.replicas }}
{{- end }}
{{- end }}
