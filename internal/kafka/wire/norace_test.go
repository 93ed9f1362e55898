//go:build !race

package wire

// allocBudget is how many allocations a request may cause on average.
const allocBudget = 0.1
