//go:build !race

package seglog

// allocBudget is how many allocations a read may make on average.
const allocBudget = 0.1

// faultStride is the distance between the file operations that the fault tests make fail.
const faultStride = 1
