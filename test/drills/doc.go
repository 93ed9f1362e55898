// Package drills causes single faults on real processes. The doctor, the console and the metric must each name
// the cause and no other. Then the commands of docs/runbooks.md run as printed, and the finding must clear.
//
// The commands that the finding suggests run too. KRaft clusters come from kalda init, with TLS, SCRAM and
// ACLs. ZooKeeper and its brokers use plaintext. All of them share a private network namespace.
//
// Each node has a tmpfs in a private mount namespace, so the machine's own disks cause no findings. strace makes
// disks slow or faulty. The suite stands in for systemd.
package drills
