package scrub

import "time"

const (
	// MaxRate bounds the bytes per second to which a Pace rises, for one directory.
	MaxRate = 64 << 20
	// passTime is how long the pauses of a pass may take in all before the rate rises.
	passTime = 3 * 24 * time.Hour
	// maxCycle bounds the time from the beginning of a pass to that of the next. It is the default retention.
	maxCycle = 7 * 24 * time.Hour
	// A broker rests for restFactor times as long as the passes of all its directories take, at least minRest.
	restFactor = 10
	minRest    = time.Minute
)

// Pace is the pace of a broker's scrubs. Each log directory has its own scrub.
type Pace struct {
	// BaseRate is the bytes per second for a directory with little data. 0 turns the scrubs off.
	BaseRate int64
	// Fixed means that the operator has chosen BaseRate. More data then makes no scrub faster or more frequent.
	Fixed bool
}

// SharedBy returns the pace of each of a broker's directories. A fixed rate bounds all of them together.
func (p Pace) SharedBy(dirs int) Pace {
	if p.Fixed && p.BaseRate > 0 && dirs > 0 {
		p.BaseRate = max(1, p.BaseRate/int64(dirs))
	}
	return p
}

// Rate returns the bytes per second for a pass over a directory that holds so many bytes.
func (p Pace) Rate(bytes int64) int64 {
	if p.Fixed {
		return p.BaseRate
	}
	needed := bytes / int64(passTime/time.Second)
	return max(p.BaseRate, min(needed, MaxRate))
}

// Rest returns how long a directory waits after a pass that took own. all is the sum of the latest passes of
// all directories, including that one. So more directories do not make a broker read its data more often.
func (p Pace) Rest(own, all time.Duration) time.Duration {
	if p.Fixed { // The shared rate has already made the pass longer.
		return max(minRest, restFactor*own)
	}
	rest := max(minRest, restFactor*all) + all - own
	return max(minRest, min(rest, maxCycle-own))
}
