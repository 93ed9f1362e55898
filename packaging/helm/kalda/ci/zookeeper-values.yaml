server: zookeeper
