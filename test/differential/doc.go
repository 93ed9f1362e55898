// Package differential sends the same requests to Kalda and to Apache's server, and compares the answers. Its suites
// are differential, kafka-responses, zk-differential and zk-words of test/run.
package differential
