//go:build long

package seglog

import "testing"

func TestCrashesKeepWhatGroupCommitsConfirmed_ManySeeds(t *testing.T) {
	t.Parallel()
	for seed := range uint64(500) {
		crashRepeatedly(t, 20+seed)
	}
}
