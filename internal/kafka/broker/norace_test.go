//go:build !race

package broker

// allocBudget is the average number of allocations that a request may make.
const allocBudget = 0.1
