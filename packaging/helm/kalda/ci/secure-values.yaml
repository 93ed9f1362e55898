tls: {secret: tls}
sasl: {secret: users}
acls:
  enabled: true
  nodeSubject: CN=node
  superUsers: ["User:admin"]
resources:
  limits: {memory: 256Mi}
config:
  kalda.balancer.interval.ms: 5000
  log.segment.bytes: 100000000
