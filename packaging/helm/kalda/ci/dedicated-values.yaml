controllers: {dedicated: true}
tls: {secret: tls, clientAuth: true}
racks: {label: topology.kubernetes.io/zone}
external: {enabled: true}
tieredStorage: {claim: remote}
monitoring: {dashboard: true}
config:
  kalda.balancer.interval.ms: 2000
  remote.log.manager.task.interval.ms: 1000
  log.retention.check.interval.ms: 1000
