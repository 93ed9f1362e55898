// Package tiered tests and measures tiered storage, in a folder and on S3, also together with Apache Kafka. Its
// suites are the group tiered and bench-tiered of test/run.
package tiered
