package reach

import (
	"maps"
	"slices"
)

// Round holds each live peer's outcome in one round of questions by a running broker, whose replication
// traffic has stopped.
type Round map[int64]Outcome

// IsUnreachable reports whether most peers fail with this broker, so that the fault is probably its own.
func (r Round) IsUnreachable() bool {
	failures := 0
	for _, outcome := range r {
		if outcome == Unreached || outcome == Silent {
			failures++
		}
	}
	return 2*failures > len(r)
}

// Witnesses returns the peers that would lead better than this broker. sound lists those whose heartbeats the
// controller has just received, and that have not found themselves unreachable.
//
// An Unreached peer has answered, so it runs and can be followed. A Silent one may be dead, unless it is
// sound. It may also be the one that is cut off, unless a second peer fails too.
func (r Round) Witnesses(sound []int64) []int64 {
	if !r.IsUnreachable() {
		return nil
	}
	var unreached, silent []int64
	for _, peer := range slices.Sorted(maps.Keys(r)) {
		switch {
		case r[peer] == Unreached:
			unreached = append(unreached, peer)
		case r[peer] == Silent && slices.Contains(sound, peer):
			silent = append(silent, peer)
		}
	}
	if len(unreached) == 0 && len(silent) >= 2 {
		return silent
	}
	return unreached
}
