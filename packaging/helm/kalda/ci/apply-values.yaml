replicas: 2
controllers: {count: 1}
pod: {minReadySeconds: 0}
tls: {secret: tls}
sasl: {secret: users}
acls: {enabled: true, superUsers: ["User:admin"]}
apply: {configMap: teams}
