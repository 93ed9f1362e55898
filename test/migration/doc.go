// Package migration tests the ways from Apache Kafka to Kalda, and from ZooKeeper mode to KRaft, on clusters under
// load. Its suites are in the groups mixed, mixed-versions and zkmode of test/run.
package migration
