// Package search is what the fault explorers for Kafka and for ZooKeeper share: the text of schedules, the
// search over seeds, shrinking, and the flags and bodies of their tests. It knows neither server.
package search
