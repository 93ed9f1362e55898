package tier

import "time"

const (
	// freeAttempts is how often a copy is tried before it has to take turns.
	freeAttempts = 2
	// A turn lasts a second for each MiB of its segment, up to maxTurn.
	turnPerByte = time.Second / (1 << 20)
	maxTurn     = time.Minute
)

// Retries makes a broker's copies take turns if they keep failing, as with a store that accepts only small
// objects. What they read from the disks then does not grow with the number of partitions. The zero value is
// ready to use.
type Retries struct {
	nextTurn time.Time // zero if the latest of those copies has succeeded
}

// Admit reports whether a copy of size bytes, which has failed so many times, may be tried now.
func (r *Retries) Admit(now time.Time, failures int, size int64) bool {
	if failures < freeAttempts || r.nextTurn.IsZero() {
		return true
	}
	if now.Before(r.nextTurn) {
		return false
	}
	r.startTurn(now, size)
	return true
}

// OnFailure notes a failed attempt, which failures includes.
func (r *Retries) OnFailure(now time.Time, failures int, size int64) {
	if failures >= freeAttempts {
		r.startTurn(now, size)
	}
}

// OnSuccess notes that a copy has succeeded after so many failures. If it needed a turn, all others may go.
func (r *Retries) OnSuccess(failures int) {
	if failures >= freeAttempts {
		r.nextTurn = time.Time{}
	}
}

func (r *Retries) startTurn(now time.Time, size int64) {
	r.nextTurn = now.Add(min(time.Duration(size)*turnPerByte, maxTurn))
}
