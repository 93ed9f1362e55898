// Package failover checks that other projects' consumers, with their default settings, neither skip a record
// nor die while one broker of three fails. It is the suite failover of test/run.
//
// Each client library has a program in test/clients that runs many consumers. It takes BOOTSTRAP, TOPIC and
// PARTITIONS from the environment, and starts one consumer for each line of its input:
//
//	assign GROUP
//	subscribe GROUP
//
// It prints a line for each record, and one when the library gives the application an error that ends a
// consumer. Other lines are the library's log.
//
//	record GROUP PARTITION VALUE
//	died GROUP ERROR
//
// The values of each partition count up from 0. Every consumer has a group of its own, with committed offsets
// in the middle of the log, so that a reset to either end shows.
package failover
