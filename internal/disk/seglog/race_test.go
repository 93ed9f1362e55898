//go:build race

package seglog

// allocBudget is high, because the race detector makes pools drop their items on purpose.
const allocBudget = 10

// faultStride skips most operations, because the race detector is slow and a sample shows it the same races.
const faultStride = 13
