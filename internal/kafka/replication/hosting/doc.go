// Package hosting keeps a broker's replicas in the state that the controller assigns: it creates and removes
// partitions, gives them their roles, points followers at their leaders and sends leaders' ISR changes to the
// controller. It does not publish metadata to clients; the broker does that after the partitions are ready.
package hosting
