//go:build long

package balance

import "testing"

func TestWritesThatTheFirstViewsMissAreCounted(t *testing.T) {
	for firstStep := range 6 {
		moveEqualPartitions(t, 10, 20*testRate, testRate/2, firstStep)
	}
}
