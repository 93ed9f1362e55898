server: zookeeper
tls: {secret: tls, clientAuth: true}
sasl: {secret: users}
