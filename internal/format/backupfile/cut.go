package backupfile

// Cut says what is known of the transactions at the end of a backup.
type Cut string

// The values of Cut.
const (
	CutUnproved Cut = ""       // Some may be torn, as in any backup of release 0.4.0.
	CutProved   Cut = "proved" // Each is whole, open or undone.
	CutIdle     Cut = "idle"   // Each is whole.
)

// CauseTransaction is the cause of a Fault of a topic that lacks a marker of a committed transaction.
const CauseTransaction = "transaction"

// Undone has, by producer id, the offset from which a restore writes abort markers in place of that
// producer's commit markers. The backup may lack a part of those transactions.
type Undone map[int64]int64

// Includes reports whether a producer's marker at an offset is undone.
func (u Undone) Includes(producer, offset int64) bool {
	from, listed := u[producer]
	return listed && offset >= from
}

// BeginsBefore reports whether any marker before an offset is undone.
func (u Undone) BeginsBefore(offset int64) bool {
	for _, from := range u {
		if from < offset {
			return true
		}
	}
	return false
}

// Add undoes a producer's markers from an offset on.
func (u Undone) Add(producer, offset int64) {
	if !u.Includes(producer, offset) {
		u[producer] = offset
	}
}
