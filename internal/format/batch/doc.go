// Package batch reads, builds, compresses and validates the record batches of Kafka's log (message format 2).
// It also reads the message formats 0 and 1 of old logs, and converts from and to them for old clients.
package batch
