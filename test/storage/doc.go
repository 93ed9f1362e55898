// Package storage tests that Kalda and Apache's servers can use each other's data directories. Its suites are the
// group storage of test/run.
package storage
