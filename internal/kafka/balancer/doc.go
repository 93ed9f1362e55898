// Package balancer drives core/balance, and removes brokers. It uses only Kafka's admin protocol, so it works
// on Apache's brokers from 2.8 on, from a tool or from inside a node.
//
// A run is a series of rounds: read the cluster, step the executor, send its actions. Everything that must
// outlive a run is stored in the cluster, so a run may be killed at any moment and started again. No round
// needs an answer from a broker that is down.
//
// A Service runs the rounds without end on the active controller, with balance.Loop in place of a run.
//
// It never unregisters a broker that is running, or that any partition still names.
package balancer
