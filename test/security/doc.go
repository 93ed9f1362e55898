// Package security tests TLS and SASL of Kafka and ZooKeeper with other projects' clients and servers. Its suites,
// and those of its subfolders, are the group security of test/run.
package security
