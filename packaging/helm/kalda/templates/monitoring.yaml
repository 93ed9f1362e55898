{{- /* The folder files holds links to the shipped rules and dashboard, which `helm package` replaces by their content. */}}
{{- $monitoring := .Values.monitoring }}
{{- $name := include "kalda.name" . }}
{{- $labels := merge (include "kalda.labels" . | fromYaml) (default dict $monitoring.labels) }}
{{- if $monitoring.podMonitor }}
---
# The rules expect one job for each cluster. The operator names the job after this object.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ quote $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "kalda.selector" . | nindent 6 }}
  podMetricsEndpoints:
    {{- range .Values.controllers.dedicated | ternary (list "kafka" "controller") (list .Values.server) }}
    - port: http
      relabelings:
        - {action: keep, sourceLabels: [__meta_kubernetes_pod_label_app_kubernetes_io_component], regex: {{ . }}}
        # A pod keeps its name in a restart, but not its address.
        - {action: replace, sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
      {{- if include "kalda.httpScheme" $ | eq "https" }}
      scheme: https
      tlsConfig:
        serverName: {{ include "kalda.serviceHost" $ }}
        ca:
          secret: {name: {{ quote $.Values.tls.secret }}, key: ca.crt}
      {{- end }}
      {{- if and $monitoring.loginSecret (eq . "kafka") }}
      basicAuth:
        username: {name: {{ quote $monitoring.loginSecret }}, key: username}
        password: {name: {{ quote $monitoring.loginSecret }}, key: password}
      {{- end }}
    {{- end }}
{{- end }}
{{- if $monitoring.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ quote $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- toYaml $labels | nindent 4 }}
spec: {{- .Files.Get "files/alerts.yml" | nindent 2 }}
{{- end }}
{{- if $monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard
  namespace: {{ quote .Release.Namespace }}
  labels: {{- merge dict $labels (dict "grafana_dashboard" "1") | toYaml | nindent 4 }}
data: {{- (.Files.Glob "files/kalda.json").AsConfig | nindent 2 }}
{{- end }}
