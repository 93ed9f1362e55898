// Package telemetry decides which of their metrics clients push to a broker, how often, and whether a push is
// accepted (KIP-714). It does no I/O, and takes the time as an argument.
//
// A Set is an immutable list of the configured subscriptions. Clients tracks the plan that each client
// instance was given. It is bounded, and not safe for concurrent use.
package telemetry
