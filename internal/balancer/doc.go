// Package balancer moves replicas between brokers as core/balance plans, and removes brokers. It uses only
// Kafka's admin protocol, so it works on Apache's brokers from 2.8 on, from a tool or from inside a node.
//
// A run is a series of rounds: read the cluster, step the executor, send its actions. Everything that must
// outlive a run is stored in the cluster, so a run may be killed at any moment and started again. No round
// needs an answer from a broker that is down.
//
// A Service runs the rounds without end on the active controller, with balance.Loop in place of a run.
//
// It never unregisters a broker that is running, or that any partition still names.
//
// It cannot see a topic that a specific ACL hides if all its replicas are down during the whole run.
//
// Kafka's requests take no condition. A partition or a rate is read again directly before it is changed, but
// an operator's change during those round trips can be overwritten. The metadata comes from one broker at a
// time. If that one has stalled, the view is stale until a change times out or another broker contradicts it.
package balancer
