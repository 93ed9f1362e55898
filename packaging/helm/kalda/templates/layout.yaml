{{- /* Without a StatefulSet, as in a reinstall, no hook compares the values with what the claims hold. This file does. */}}
{{- $v := .Values }}
{{- $name := include "kalda.name" . }}
{{- $namespace := .Release.Namespace }}
{{- $voters := printf "server=zookeeper,replicas=%v" $v.replicas }}
{{- if eq $v.server "kafka" }}
  {{- $voters = printf "server=kafka,controllers.count=%v,controllers.dedicated=%v" $v.controllers.count $v.controllers.dedicated }}
{{- end }}

{{- $old := (lookup "v1" "ConfigMap" $namespace (print $name "-layout")).data }}
{{- if and $old (not (lookup "apps/v1" "StatefulSet" $namespace $name)) }}
  {{- $firstId := hasPrefix "server=kafka" $old.voters | ternary 0 1 }}
  {{- range until (int $old.replicas) }}
    {{- $claim := printf "data-%s-%d" $name (add $firstId .) }}
    {{- $problem := "" }}
    {{- if ne $old.voters $voters }}
      {{- $problem = printf "was used with %s. Keep these values" $old.voters }}
    {{- else if ge . (int $v.replicas) }}
      {{- $problem = printf "has not been drained. Use replicas=%s, and then lower it with an upgrade" $old.replicas }}
    {{- end }}
    {{- if and $problem (lookup "v1" "PersistentVolumeClaim" $namespace $claim) }}
      {{- fail (printf "the claim %s %s. To skip this check, delete the ConfigMap %s-layout" $claim $problem $name) }}
    {{- end }}
  {{- end }}
{{- end }}
# As a hook, this outlives the release like the claims, and a refused upgrade does not change it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-layout
  namespace: {{ quote $namespace }}
  labels: {{- include "kalda.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,post-upgrade,post-rollback
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation
data:
  voters: {{ quote $voters }}
  replicas: {{ quote $v.replicas }}
