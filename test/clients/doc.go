// Package clients runs other projects' Kafka and ZooKeeper clients against a server. Each subfolder holds the
// programs for one language or client. Its suites are in the groups kafka-clients, applications and zk
// of test/run.
package clients
