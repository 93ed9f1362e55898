// Package avro compares the registry's handling of Avro schemas with Apache Avro's Java library and with
// Confluent's provider. Its suites are avro and avro-confluent of test/run.
package avro
