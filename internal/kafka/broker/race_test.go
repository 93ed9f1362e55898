//go:build race

package broker

// allocBudget is higher under the race detector, which makes sync.Pool drop items on purpose.
const allocBudget = 10
