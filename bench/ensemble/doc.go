// Package ensemble compares the speed of Kalda's and Apache's ZooKeeper servers. bench/ensemble.sh runs its benchmark.
package ensemble
