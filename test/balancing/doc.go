// Package balancing runs kalda balance and kalda decommission on real clusters of Kalda and of Apache Kafka.
package balancing
