// Package avro compares the registry's handling of Avro schemas with Apache Avro's Java library. Its suite is
// avro of test/run.
package avro
