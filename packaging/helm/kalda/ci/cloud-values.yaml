image: {tag: "1.10", pullSecrets: [registry]}
replicas: 2
controllers: {dedicated: true}
clusterId: -1a0WbGkQ5mZ3x8NcT7vHg
storage: {size: 2000000000000, className: fast}
tls: {secret: tls}
sasl: {secret: users}
external:
  enabled: true
  type: LoadBalancer
  host: kafka-{id}.example.com
  annotations: {external-dns.alpha.kubernetes.io/hostname: "kafka-{id}.example.com"}
  sourceRanges: [192.0.2.0/24]
tieredStorage:
  s3: {url: "s3://bucket/kafka", region: eu-west-1, endpoint: "http://127.0.0.1:8333", secret: s3}
monitoring: {podMonitor: true, alerts: true, dashboard: true, labels: {release: prometheus}, loginSecret: scraper}
networkPolicyPeers: [{podSelector: {matchLabels: {team: shop}}}]
serviceAccount:
  annotations: {example.com/role: kafka}
config:
  log.retention.bytes: 1000000000000
  log.retention.ms: "9223372036854775807"
  log.cleaner.min.cleanable.ratio: 0.25
  log.cleanup.policy: [compact, delete]
  kalda.balancer.enable: false
  kalda.balancer.throttle.bytes.per.second: 200000000
  delegation.token.secret.key: a$$b$(KALDA_NODE_ID)\é"
pod:
  securityContext: {runAsUser: 1000680000, runAsGroup: null, fsGroup: null}
  labels: {team: data}
  annotations: {example.com/note: text}
  nodeSelector: {pool: kafka}
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms: [{matchExpressions: [{key: pool, operator: Exists}]}]
  tolerations: [{key: pool, operator: Exists}]
  priorityClassName: high
  env: [{name: AWS_PROFILE, value: kafka}]
  volumes: [{name: scratch, emptyDir: {}}]
  volumeMounts: [{name: scratch, mountPath: /scratch}]
schemaRegistry:
  enabled: true
