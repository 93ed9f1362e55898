// Package scrub decides how fast and how often a broker verifies the checksums in its log directories.
// Package kafka/replication/repair drives it.
package scrub
