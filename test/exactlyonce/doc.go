// Package exactlyonce tests transactional clients and Kafka Streams while they and the nodes are killed. Its suites
// are exactly-once, streams, streams-backups and streams-groups of test/run.
package exactlyonce
