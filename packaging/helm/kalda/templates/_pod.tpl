{{/* What the pods of servers and of hooks share. */}}
{{- define "kalda.podBasics" -}}
enableServiceLinks: false
{{- range $key, $value := pick .Values.pod "securityContext" "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ dict $key $value | toYaml }}
{{- end }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "kalda.containerBasics" -}}
{{- $repository := required "set image.repository to Kalda's image in your registry" .Values.image.repository -}}
image: {{ printf "%s:%s" $repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
command: [kalda, kubernetes]
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
{{- end }}

{{- define "kalda.setSelector" -}}
{{ include "kalda.selector" . }}
app.kubernetes.io/component: {{ .set.component }}
{{- end }}

{{/* The release's StatefulSets, as a YAML list. */}}
{{- define "kalda.sets" -}}
{{- $v := .Values }}
{{- $name := include "kalda.name" . }}
{{- $sets := list (dict "name" $name "component" $v.server "firstId" (eq $v.server "kafka" | ternary 0 1)
  "replicas" $v.replicas "resources" $v.resources "storage" $v.storage) }}
{{- if $v.controllers.dedicated }}
  {{- $sets = append $sets (dict "name" (print $name "-controller") "component" "controller" "firstId" 1000
    "replicas" $v.controllers.count "resources" $v.controllers.resources "storage" $v.controllers.storage) }}
{{- end }}
{{- toYaml $sets }}
{{- end }}

{{/* Changes whenever an upgrade replaces pods. */}}
{{- define "kalda.podsChecksum" -}}
{{- $templates := list }}
{{- range include "kalda.sets" . | fromYamlArray }}
  {{- $templates = append $templates (include "kalda.podTemplate" (set (omit $ "set") "set" .)) }}
{{- end }}
{{- toJson $templates | sha256sum | trunc 16 }}
{{- end }}

{{- define "kalda.podTemplate" -}}
metadata:
  labels: {{- merge (include "kalda.setSelector" . | fromYaml) (default dict .Values.pod.labels) | toYaml | nindent 4 }}
  {{- with .Values.pod.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec: {{- include "kalda.serverPod" . | nindent 2 }}
{{- end }}

{{/* The spec of a server's pod. .set describes its StatefulSet. */}}
{{- define "kalda.serverPod" -}}
{{- $v := .Values }}
{{- $isBroker := eq .set.component "kafka" }}
{{- $hasRack := and $isBroker (not (empty $v.racks.label)) }}
{{- $hasOldImage := include "kalda.hasOldImage" . }}
{{- $scheme := include "kalda.httpScheme" . | upper }}
{{- $secrets := dict "tls" $v.tls.secret }}
{{- if ne .set.component "controller" }}
  {{- $secrets = dict "tls" $v.tls.secret "users" $v.sasl.secret "s3" $v.tieredStorage.s3.secret }}
{{- end }}
{{- include "kalda.podBasics" . }}
serviceAccountName: {{ include "kalda.name" . | quote }}
automountServiceAccountToken: true
terminationGracePeriodSeconds: {{ $v.pod.terminationGracePeriodSeconds }}
{{- if or $v.pod.nodeAffinity $v.pod.onePerMachine }}
affinity:
  {{- with $v.pod.nodeAffinity }}
  nodeAffinity: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- if $v.pod.onePerMachine }}
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector:
          matchLabels: {{- include "kalda.setSelector" . | nindent 12 }}
  {{- end }}
{{- end }}
{{- with $v.racks.label }}
topologySpreadConstraints:
  - topologyKey: {{ quote . }}
    maxSkew: 1
    whenUnsatisfiable: DoNotSchedule
    labelSelector:
      matchLabels: {{- include "kalda.setSelector" $ | nindent 8 }}
{{- end }}
containers:
  - name: kalda
    {{- include "kalda.containerBasics" . | nindent 4 }}
    args:
      - {{ $v.server }}
      - --run-dir=/run/kalda
      {{- if eq $v.server "kafka" }}
      - --cluster-id={{ include "kalda.clusterId" . }}
      {{- end }}
      {{- if not $hasOldImage }}
      - --probe-listener=:9403
      - --stateful-set={{ .Release.Namespace }}/{{ .set.name }}
      - --domain={{ include "kalda.domain" . }}
      - --first-id={{ .set.firstId }}
      - --pause={{ $v.pod.minReadySeconds }}
      {{- if eq $v.server "kafka" }}
      - --brokers={{ include "kalda.brokers" . }}
      {{- if gt (int $v.controllers.count) 1 }}
      {{- if $v.controllers.dynamic }}
      - --dynamic-voters
      {{- else if not (hasKey $v.controllers "dynamic") }}
      - --dynamic-voters-if-new
      {{- end }}
      {{- end }}
      {{- end }}
      {{- if $v.acls.enabled }}
      - --node-super-user
      {{- end }}
      {{- end }}
      {{- if $secrets.users }}
      - --users=/mnt/users
      {{- end }}
      {{- if $hasRack }}
      - --rack-label={{ $v.racks.label }}
      {{- end }}
      {{- if and $isBroker $v.external.enabled (eq $v.external.type "NodePort") }}
      - --first-node-port={{ add1 $v.external.nodePort }}
      {{- end }}
      {{- include "kalda.settings" . | trim | nindent 6 }}
    env:
      - name: KALDA_NODE_ID
        valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
      {{- if $hasRack }}
      - name: KALDA_MACHINE
        valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
      {{- end }}
      {{- if and $isBroker $v.external.enabled }}
      - name: KALDA_MACHINE_IP
        valueFrom: {fieldRef: {fieldPath: status.hostIP}}
      {{- end }}
      {{- if and (eq $v.server "zookeeper") $secrets.users }}
      - name: SERVER_JVMFLAGS
        value: -Djava.security.auth.login.config=/run/kalda/users.jaas
      {{- end }}
      {{- with $v.pod.env }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
    ports:
      - {name: http, containerPort: 9404}
      {{- if and $isBroker (include "kalda.hasRegistry" .) }}
      - {name: registry, containerPort: 8081}
      {{- end }}
      {{- if ne .set.component "controller" }}
      - {name: client, containerPort: {{ include "kalda.clientPort" . }}}
      {{- end }}
    resources: {{- toYaml .set.resources | nindent 6 }}
    {{- /* A server checks its data before it listens. Liveness must not use "ready", which fails without a quorum. */}}
    startupProbe:
      httpGet: {path: /health/live, port: 9404, scheme: {{ $scheme }}}
      periodSeconds: 2
      timeoutSeconds: 5
      failureThreshold: 1800
    livenessProbe:
      httpGet: {path: /health/live, port: 9404, scheme: {{ $scheme }}}
      periodSeconds: 10
      timeoutSeconds: 5
      failureThreshold: 6
    readinessProbe:
      {{- if $hasOldImage }}
      httpGet: {path: /health/ready, port: 9404, scheme: {{ $scheme }}}
      {{- else }}
      {{- /* This port repeats the server's answer. In a rollout it first waits until the next pod can stop. */}}
      httpGet: {path: /health/ready, port: 9403, scheme: HTTP}
      {{- end }}
      periodSeconds: 2
      timeoutSeconds: 5
    volumeMounts:
      - {name: data, mountPath: /var/lib/{{ $v.server }}/data}
      - {name: run, mountPath: /run/kalda}
      {{- range $volume, $secret := $secrets }}
      {{- if $secret }}
      - {name: {{ $volume }}, mountPath: /mnt/{{ $volume }}, readOnly: true}
      {{- end }}
      {{- end }}
      {{- if and $isBroker $v.tieredStorage.claim }}
      - {name: remote, mountPath: /mnt/remote}
      {{- end }}
      {{- with $v.pod.volumeMounts }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
volumes:
  - name: run
    emptyDir: {medium: Memory, sizeLimit: 16Mi}
  {{- range $volume, $secret := $secrets }}
  {{- if $secret }}
  - name: {{ $volume }}
    secret: {secretName: {{ quote $secret }}}
  {{- end }}
  {{- end }}
  {{- if and $isBroker $v.tieredStorage.claim }}
  - name: remote
    persistentVolumeClaim: {claimName: {{ quote $v.tieredStorage.claim }}}
  {{- end }}
  {{- with $v.pod.volumes }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}
