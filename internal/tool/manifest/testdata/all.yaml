topics:
  "007": {}
  "no":
    delete: true
  orders-eu:
    partitions: 6
    replicas: 3
    config:
      cleanup.policy: "compact,delete"
      max.message.bytes: 2MiB
      min.cleanable.dirty.ratio: 0.25
      retention.bytes: -1
      retention.ms: 7d
      unclean.leader.election.enable: false
users:
  "*":
    consume: [news]
  "CN=zoë, O=Shop":
    login: external
    groups: ["a: b", "1e3"]
  old:
    delete: true
  shop:
    login: [scram-sha-256, scram-sha-512]
    produce: [orders-*]
    consume: ["*"]
    groups: [shop]
    transactional-ids: [shop-*]
    create: [shop-*]
    manage: [orders-*]
    acls:
      - {resource: cluster, operations: [describe, describe-configs]}
      - {resource: topic, name: pay*, operations: [read], permission: deny, host: "10.0.0.0/8"}
      - {resource: group, name: g*, pattern: literal, operations: [all]}
    quota:
      producer_byte_rate: 10MiB
      request_percentage: 12.5
