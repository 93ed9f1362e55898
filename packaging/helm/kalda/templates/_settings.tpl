{{/*
The servers' settings, as YAML. "owned" settings follow from other values, and config may not change them; "defaults" it may.
`kalda kubernetes` fills in {id}, {machineIP} and {nodePort}, and takes the controller's role from a pod that is no voter.
files/settings.json is generated from the code of `kalda init`.
*/}}

{{/* A group of files/settings.json. The argument is a list of the context and the group's name. */}}
{{- define "kalda.fromInit" -}}
{{ get ((first .).Files.Get "files/settings.json" | fromJson) (last .) | toYaml }}
{{- end }}

{{- define "kalda.kafka.owned" -}}
{{- $v := .Values }}
{{- $name := include "kalda.name" . }}
{{- $domain := include "kalda.domain" . }}
{{- $host := printf "%s-{id}.%s" .set.name $domain }}
{{- $nodeProtocol := empty $v.tls.secret | ternary "PLAINTEXT" "SSL" }}
{{- $clientProtocol := empty $v.sasl.secret | ternary $nodeProtocol "SASL_SSL" }}
log.dirs: /var/lib/kafka/data
controller.listener.names: CONTROLLER
inter.broker.listener.name: INTERNAL
listener.security.protocol.map:
  - CONTROLLER:{{ $nodeProtocol }}
  - INTERNAL:{{ $nodeProtocol }}
  - CLIENT:{{ $clientProtocol }}
  - EXTERNAL:{{ $clientProtocol }}
controller.quorum.voters:
  {{- range until (int $v.controllers.count) }}
  {{- if $v.controllers.dedicated }}
  - {{ add 1000 . }}@{{ $name }}-controller-{{ add 1000 . }}.{{ $domain }}:9093
  {{- else }}
  - {{ . }}@{{ $name }}-{{ . }}.{{ $domain }}:9093
  {{- end }}
  {{- end }}
{{- if eq .set.component "controller" }}
process.roles: controller
listeners: CONTROLLER://:9093
advertised.listeners: CONTROLLER://{{ $host }}:9093
{{- else }}
process.roles: broker{{ if not $v.controllers.dedicated }},controller{{ end }}
listeners: INTERNAL://:9091,CLIENT://:9092,CONTROLLER://:9093{{ if $v.external.enabled }},EXTERNAL://:9094{{ end }}
advertised.listeners:
  - INTERNAL://{{ $host }}:9091
  - CLIENT://{{ $host }}:9092
  - CONTROLLER://{{ $host }}:9093
  {{- if $v.external.enabled }}
  - EXTERNAL://{{ $v.external.host | default "{machineIP}" }}:{{ eq $v.external.type "NodePort" | ternary "{nodePort}" "9094" }}
  {{- end }}
{{- end }}
{{ include "kalda.kafka.providers" . }}
{{- if $v.tls.secret }}
{{ include "kalda.kafka.stores" . }}
ssl.client.auth: required
listener.name.http.ssl.client.auth: {{ $v.tls.clientAuth | ternary "requested" "none" }}
{{- range include "kalda.kafka.clientListeners" . | fromYamlArray }}
listener.name.{{ . }}.ssl.client.auth: {{ $v.tls.clientAuth | ternary "required" "none" }}
{{- if $v.sasl.secret }}
listener.name.{{ . }}.plain.sasl.jaas.config: ${dir:/run/kalda:users.jaas}
listener.name.{{ . }}.scram-sha-256.sasl.jaas.config: org.apache.kafka.common.security.scram.ScramLoginModule required;
listener.name.{{ . }}.scram-sha-512.sasl.jaas.config: org.apache.kafka.common.security.scram.ScramLoginModule required;
{{- end }}
{{- end }}
{{- end }}
{{- if $v.acls.enabled }}
{{ include "kalda.fromInit" (list . "acls") }}
{{- $superUsers := default list $v.acls.superUsers }}
{{- with $v.acls.nodeSubject }}
  {{- $superUsers = prepend $superUsers (print "User:" .) }}
{{- end }}
super.users: {{ join ";" $superUsers | quote }}
{{- end }}
{{- if or $v.tieredStorage.claim $v.tieredStorage.s3.url }}
remote.log.storage.system.enable: true
kalda.remote.storage.url: {{ $v.tieredStorage.s3.url | default "file:///mnt/remote" | quote }}
{{- end }}
{{- with $v.tieredStorage.s3.region }}
kalda.remote.storage.s3.region: {{ quote . }}
{{- end }}
{{- with $v.tieredStorage.s3.endpoint }}
kalda.remote.storage.s3.endpoint: {{ quote . }}
{{- end }}
{{- if $v.tieredStorage.s3.secret }}
kalda.remote.storage.s3.credentials.source: file
kalda.remote.storage.s3.credentials.file: /mnt/s3/credentials
{{- end }}
{{- if and (eq .set.component "kafka") (include "kalda.hasRegistry" .) }}
kalda.schema.registry.listener: ":8081"
{{- end }}
{{ include "kalda.http" . }}
{{- end }}

{{- define "kalda.kafka.clientListeners" -}}
[{{ if eq .set.component "kafka" }}client{{ if .Values.external.enabled }}, external{{ end }}{{ end }}]
{{- end }}

{{- define "kalda.kafka.providers" -}}
config.providers: dir,env
config.providers.dir.class: org.apache.kafka.common.config.provider.DirectoryConfigProvider
config.providers.env.class: org.apache.kafka.common.config.provider.EnvVarConfigProvider
{{- end }}

{{- define "kalda.kafka.stores" -}}
ssl.keystore.type: PEM
ssl.keystore.location: /mnt/tls
ssl.truststore.type: PEM
ssl.truststore.location: /mnt/tls/ca.crt
{{- end }}

{{- define "kalda.kafka.defaults" -}}
{{- $factor := min 3 .Values.replicas }}
{{- $replication := include "kalda.fromInit" (list . (print "brokers" $factor)) | fromYaml }}
{{- $timeouts := include "kalda.fromInit" (list . "timeouts") | fromYaml }}
{{- $minISR := get $replication "min.insync.replicas" }}
{{- if not .Values.production }}
  {{- $replication = pick $replication "default.replication.factor" "min.insync.replicas" }}
  {{- /* The session outlasts the default heartbeat interval of 2 s, which old pods may have during an upgrade. */}}
  {{- $_ := set $timeouts "broker.session.timeout.ms" 3000 }}
{{- end }}
{{- if get (default dict .Values.config) "broker.heartbeat.interval.ms" }}
  {{- $_ := set $timeouts "broker.session.timeout.ms" 9000 }}
{{- end }}
{{ toYaml $replication }}
{{ toYaml $timeouts }}
{{ include "kalda.fromInit" (list . "voters") }}
kalda.balancer.enable: true
{{- if and .Values.tls.secret (not .Values.tls.clientAuth) (not .Values.sasl.secret) }}
kalda.http.anonymous.enable: true
{{- end }}
# A pod has its name before it is ready, so one that nobody can reach should stop a rollout.
kalda.reachability.timeout.ms: -1
{{- /* Internal topics wait for three brokers, except on a lone node, where they grow with the cluster. */}}
{{- if or (eq $factor 2) (and (eq $factor 1) .Values.controllers.dedicated) }}
offsets.topic.replication.factor: {{ $factor }}
transaction.state.log.replication.factor: {{ $factor }}
transaction.state.log.min.isr: {{ $minISR }}
share.coordinator.state.topic.replication.factor: {{ $factor }}
share.coordinator.state.topic.min.isr: {{ $minISR }}
{{- if or .Values.tieredStorage.claim .Values.tieredStorage.s3.url }}
rlmm.config.remote.log.metadata.topic.replication.factor: {{ $factor }}
rlmm.config.remote.log.metadata.topic.min.isr: {{ $minISR }}
{{- end }}
{{- end }}
{{- if .Values.sasl.secret }}
sasl.enabled.mechanisms: PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
{{- end }}
{{- if .Values.racks.label }}
{{ include "kalda.fromInit" (list . "racks") }}
{{- end }}
{{- end }}

{{- define "kalda.zookeeper.owned" -}}
{{- $v := .Values }}
dataDir: /var/lib/zookeeper/data
quorumListenOnAllIPs: true
{{- range until (int $v.replicas) }}
server.{{ add1 . }}: {{ include "kalda.name" $ }}-{{ add1 . }}.{{ include "kalda.domain" $ }}:2888:3888{{ if not $v.tls.secret }};2181{{ end }}
{{- end }}
{{- if $v.tls.secret }}
secureClientPort: 2281
ssl.clientAuth: {{ $v.tls.clientAuth | ternary "need" "none" }}
ssl.keyStore.location: /mnt/tls
ssl.trustStore.location: /mnt/tls/ca.crt
sslQuorum: true
ssl.quorum.keyStore.location: /mnt/tls
ssl.quorum.trustStore.location: /mnt/tls/ca.crt
{{- end }}
{{- if $v.sasl.secret }}
authProvider.1: org.apache.zookeeper.server.auth.SASLAuthenticationProvider
enforce.auth.enabled: true
enforce.auth.schemes: sasl
{{- end }}
{{ include "kalda.http" . }}
{{- end }}

{{- define "kalda.zookeeper.defaults" -}}
{{ include "kalda.fromInit" (list . "zookeeper") }}
# A pod has its name before it is ready, so one that nobody can reach should stop a rollout.
kalda.reachability.timeout.ms: -1
{{- if .Values.tls.secret }}
# The reverse lookup of a pod's address can give the name of any of its Services.
{{ include "kalda.fromInit" (list . "zookeeperTLS") }}
{{- end }}
{{- end }}

{{- define "kalda.http" -}}
kalda.http.listener: ":9404"
kalda.http.ssl.enable: {{ include "kalda.httpScheme" . | eq "https" }}
kalda.console.enable: {{ .Values.console.enabled }}
kalda.console.contents: {{ .Values.console.showContents | ternary "all" "none" }}
{{- end }}

{{/* All settings of a StatefulSet, as arguments. */}}
{{- define "kalda.settings" -}}
{{- $owned := include (printf "kalda.%s.owned" .Values.server) . | fromYaml }}
{{- $settings := include (printf "kalda.%s.defaults" .Values.server) . | fromYaml | merge (deepCopy $owned) }}
{{- if include "kalda.hasOldImage" . }}
  {{- $settings = omit $settings "controller.quorum.auto.join.enable" "kalda.http.anonymous.enable" "kalda.reachability.timeout.ms" }}
{{- end }}
{{- /* These would give all pods one identity, change the members or ports, or put data outside the claim. */}}
{{- $reserved := list "node.id" "broker.id" "broker.rack" "zookeeper.connect" "controller.quorum.bootstrap.servers"
  "log.dir" "metadata.log.dir" "dataLogDir" "clientPort" "reconfigEnabled" "dynamicConfigFile" }}
{{- range $key, $value := .Values.config }}
  {{- if or (hasKey $owned $key) (has $key $reserved) (regexMatch "^server\\.[0-9]+$" $key) }}
    {{- fail (printf "config cannot set %s, because the chart's other values decide it" $key) }}
  {{- else if not (kindIs "invalid" $value) }}
    {{- $_ := set $settings $key $value }}
  {{- end }}
{{- end }}
{{- include "kalda.arguments" $settings }}
{{- end }}

{{/* A map as key=value arguments. Kubernetes would expand $(NAME) and $$ in them. */}}
{{- define "kalda.arguments" -}}
{{- range $key, $value := . }}
- {{ printf "%s=%s" $key (include "kalda.text" $value) | replace "$" "$$" | replace "$${" "${" | toJson }}
{{- end }}
{{- end }}

{{/* A value as a server reads it. Helm parses numbers as floats, which it would print as 1e+06, and rounds from 2^53 on. */}}
{{- define "kalda.text" -}}
{{- if kindIs "slice" . }}
  {{- join "," . }}
{{- else if not (kindIs "float64" .) }}
  {{- . }}
{{- else if or (ge . 9007199254740992.0) (le . -9007199254740992.0) }}
  {{- fail (printf "config has a number near %.3g, which Helm would round: put it in quotes" .) }}
{{- else }}
  {{- toJson . }}
{{- end }}
{{- end }}
