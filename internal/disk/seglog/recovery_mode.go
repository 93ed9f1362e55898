package seglog

import "github.com/kalda/kalda/internal/format/batch"

// recoveryMode says how far loading a log trusts its files.
type recoveryMode int8

const (
	// trustAll follows a clean shutdown, and is the mode of every loaded log.
	trustAll recoveryMode = iota
	// verifyTails follows a kill. Only the ends of the segments and their indexes are verified; see boot.go.
	verifyTails
	// verifyBatches verifies a log that has lost no writes, so that invalid bytes are damage.
	verifyBatches
	// verifyUnsynced follows a power loss. Invalid bytes and gaps are lost writes, and end the log.
	verifyUnsynced
)

// recovery is a mode, and the offset from which it applies. The zero value trusts everything.
type recovery struct {
	mode recoveryMode
	from batch.Offset
}

// covers reports whether offset o needs recovery.
func (r recovery) covers(o batch.Offset) bool { return r.mode != trustAll && o >= r.from }

// mayBeUnsynced reports whether the machine may have stopped before offset o was synced. Damage there is the
// expected result of a power loss.
func (r recovery) mayBeUnsynced(o batch.Offset) bool {
	return r.mode == verifyUnsynced && r.covers(o)
}
