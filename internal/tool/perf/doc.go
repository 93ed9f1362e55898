// Package perf holds the tools that measure throughput and latency.
package perf
