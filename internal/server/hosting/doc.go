// Package hosting keeps a broker's replicas in the state that the controller assigns: it creates and removes
// partitions and gives them their roles. It does not publish metadata to clients; the broker does that after
// the partitions are ready.
package hosting
