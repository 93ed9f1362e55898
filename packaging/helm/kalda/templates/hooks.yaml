{{- /* The hooks compare the values with the live StatefulSet when they run. So they need no lookup, and work in a rollback. */}}
{{- $v := .Values }}
{{- /* A hook connects as the nodes do, so it needs their TLS settings, and the variables and files that those name. */}}
{{- $tls := dict }}
{{- range $key, $value := $v.config }}
  {{- if and (regexMatch `^(listener\.name\.internal\.)?ssl\.` $key) (not (kindIs "invalid" $value)) }}
    {{- $_ := set $tls $key $value }}
  {{- end }}
{{- end }}
{{- $namesSecrets := contains "${" (toJson $tls) }}
{{- if $namesSecrets }}
  {{- $tls = merge $tls (include "kalda.kafka.providers" . | fromYaml) }}
{{- end }}
{{- $mounts := list }}
{{- $volumes := list }}
{{- with $v.tls.secret }}
  {{- $mounts = list (dict "name" "tls" "mountPath" "/mnt/tls" "readOnly" true) }}
  {{- $volumes = list (dict "name" "tls" "secret" (dict "secretName" (toString .) "optional" true)) }}
{{- end }}
{{- range $volume := $v.pod.volumes }}
  {{- range $v.pod.volumeMounts }}
    {{- $folder := ternary (dir .mountPath) (clean .mountPath) (hasKey . "subPath") }}
    {{- if and (eq .name $volume.name) (contains $folder (toJson $tls)) }}
      {{- $mounts = append $mounts . }}
      {{- $volumes = append $volumes $volume | uniq }}
    {{- end }}
  {{- end }}
{{- end }}
{{- $hooks := eq $v.server "kafka" | ternary (list "before-upgrade" "after-upgrade") (list "before-upgrade") }}
{{- /* Values that are reused from an older chart lack the section apply. */}}
{{- if ($v.apply).configMap }}
  {{- $hooks = append $hooks "apply" }}
{{- end }}
{{- range $hooks }}
{{- $ownMounts := list }}
{{- $ownVolumes := list }}
{{- if eq . "apply" }}
  {{- $ownMounts = list (dict "name" "apply-files" "mountPath" "/mnt/apply" "readOnly" true) (dict "name" "apply-run" "mountPath" "/run/kalda") }}
  {{- /* Without the ConfigMap, the Job fails and says that it found no files. A required one would keep its pod pending. */}}
  {{- $files := dict "name" "apply-files" "configMap" (dict "name" $v.apply.configMap "optional" true) }}
  {{- $ownVolumes = list $files (dict "name" "apply-run" "emptyDir" (dict "medium" "Memory")) }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "kalda.name" $ }}-{{ . }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "kalda.labels" $ | nindent 4 }}
  annotations:
    {{- if eq . "before-upgrade" }}
    helm.sh/hook: pre-upgrade,pre-rollback
    argocd.argoproj.io/hook: Sync
    argocd.argoproj.io/sync-wave: "-1"
    {{- else if eq . "apply" }}
    {{- /* A rollback does not restore the ConfigMap, so it has nothing to apply. */}}
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-weight: "1"
    argocd.argoproj.io/hook: PostSync
    argocd.argoproj.io/sync-wave: "1"
    {{- else }}
    helm.sh/hook: post-upgrade,post-rollback
    argocd.argoproj.io/hook: PostSync
    {{- end }}
    {{- /* The Job apply stays after a success too, because its log says what it has changed. */}}
    helm.sh/hook-delete-policy: before-hook-creation{{ if ne . "apply" }},hook-succeeded{{ end }}
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  podFailurePolicy:
    rules:
      - {action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      {{- $labels := dict "app.kubernetes.io/name" "kalda-hook" "app.kubernetes.io/instance" (include "kalda.name" $) }}
      labels: {{- merge $labels (default dict $v.pod.labels) | toYaml | nindent 8 }}
      {{- with $v.pod.annotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "kalda.podBasics" $ | nindent 6 }}
      serviceAccountName: {{ include "kalda.name" $ }}-hooks
      restartPolicy: Never
      {{- with $v.pod.nodeAffinity }}
      affinity:
        nodeAffinity: {{- toYaml . | nindent 10 }}
      {{- end }}
      containers:
        - name: kalda
          {{- include "kalda.containerBasics" $ | nindent 10 }}
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            {{- /* A quota on limits.cpu refuses a pod without one. */}}
            limits: {cpu: 500m, memory: 512Mi}
          args:
            - {{ . }}
            - --stateful-set={{ $.Release.Namespace }}/{{ include "kalda.name" $ }}
            {{- if eq . "apply" }}
            - --files=/mnt/apply
            - --run-dir=/run/kalda
            {{- with $v.apply.allow }}
            - --allow={{ join "," . }}
            {{- end }}
            {{- with $v.apply.strimziCluster }}
            - {{ print "--strimzi-cluster=" . | quote }}
            {{- end }}
            {{- else }}
            - --replicas={{ $v.replicas }}
            - --fixed={{ include "kalda.fixed" $ }}
            {{- if not (include "kalda.hasOldImage" $) }}
            - --pods={{ include "kalda.podsChecksum" $ }}
            - --domain={{ include "kalda.domain" $ }}
            {{- if $v.controllers.dedicated }}
            - --last-controller={{ add 999 $v.controllers.count }}
            {{- end }}
            {{- if eq $v.server "kafka" }}
            {{- with get (default dict $v.config) "min.insync.replicas" }}
            - --min-isr={{ int . }}
            - --explicit-min-isr
            {{- else }}
            - --min-isr={{ get (include "kalda.kafka.defaults" $ | fromYaml) "min.insync.replicas" }}
            {{- if $v.production }}
            - --raise-min-isr
            {{- end }}
            {{- end }}
            {{- end }}
            {{- end }}
            {{- with get (default dict $v.config) "kalda.balancer.throttle.bytes.per.second" }}
            - --throttle={{ include "kalda.text" . }}
            {{- end }}
            {{- with get (default dict $v.config) "kalda.balancer.max.disk.percent" }}
            - --max-disk-percent={{ . }}
            {{- end }}
            {{- end }}
            {{- if eq $v.server "kafka" }}
            - bootstrap.servers={{ include "kalda.brokers" $ }}
            {{- if $v.tls.secret }}
            - security.protocol=SSL
            {{- include "kalda.arguments" (include "kalda.kafka.stores" $ | fromYaml) | trim | nindent 12 }}
            {{- end }}
            {{- else }}
            {{- include "kalda.arguments" (include "kalda.zookeeper.owned" $ | fromYaml) | trim | nindent 12 }}
            {{- end }}
            {{- include "kalda.arguments" $tls | trim | nindent 12 }}
          {{- if and $namesSecrets $v.pod.env }}
          env: {{- toYaml $v.pod.env | nindent 12 }}
          {{- end }}
      {{- with concat $mounts $ownMounts }}
          volumeMounts: {{- toYaml . | nindent 12 }}
      volumes: {{- concat $volumes $ownVolumes | toYaml | nindent 8 }}
      {{- end }}
{{- end }}
