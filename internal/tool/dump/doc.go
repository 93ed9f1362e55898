// Package dump holds the tools that print Kafka's and ZooKeeper's data files.
package dump
