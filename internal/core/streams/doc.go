// Package streams makes the decisions about a Kafka Streams application (KIP-1071) that do not depend on the
// membership protocol: which tasks and internal topics its topology has, and which member should run each
// task. Package group keeps the members, and moves them to that assignment.
//
// All functions are pure, and no result depends on the order of a Go map.
package streams
