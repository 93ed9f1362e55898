// Package quota computes how long a broker throttles a client (KIP-13, KIP-124, KIP-219, KIP-599, KIP-612).
// It does no I/O, and takes the time as an argument.
//
// Limits is the set of quotas that an image of the metadata holds. A Meter measures the clients' usage of
// one Kind over a sliding window, and returns the delay for a client that exceeds its limit. TokenBuckets
// does the same for controller mutations, which may come in bursts. Both track a bounded number of clients,
// and neither is safe for concurrent use.
package quota
