//go:build long

package modeltest

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/format/backupfile"
)

// The topics. Each has two partitions, on different brokers.
const (
	input   = "input"   // The group's position in it counts the committed transactions.
	ledger  = "ledger"  // Each transaction writes to both partitions, and nothing is deleted.
	table   = "table"   // compacted
	events  = "events"  // loses records to retention and to purges
	scratch = "scratch" // deleted and recreated

	partitions = 2
	group      = "application"
)

// model is the cluster's whole history.
type model struct {
	topics       map[string]*topic // those that exist now
	transactions []*write          // the committed ones, in order
	moments      []time.Time       // for --until
	points       []*point          // those in the store, oldest first
}

// topic lasts from a creation to a deletion.
type topic struct {
	logs     [partitions][]record
	settings map[string]string
}

// write is a transaction, or some plain records.
type write struct {
	value         string // unique
	began         time.Time
	visible       time.Time // at the earliest; zero if it was aborted
	settled       time.Time // All its records and markers were written by then.
	transactional bool
	fastClock     bool
}

type record struct {
	*write
	offset    int64
	key       string
	tombstone bool
}

// point is a backup, with the state of the cluster around it.
type point struct {
	id            backupfile.ID
	before, after snapshot
	ended         time.Time
	mustVerify    bool // It has reported success, and depends on no damaged pack.
	verifies      bool
}

type snapshot struct {
	time     time.Time
	topics   map[string]*topic
	settings map[string]string // of the compacted topic
	starts   map[string][partitions]int64
	position int64
}

// window is the range of times whose states a restore may give.
type window struct{ earliest, latest time.Time }

func (w window) requires(x *write) bool { return w.allows(x) && x.settled.Before(w.earliest) }

func (w window) allows(x *write) bool { return !x.visible.IsZero() && !x.visible.After(w.latest) }

// state is what a consumer of committed records makes of a partition: by key if that is compacted, and
// otherwise by offset.
type state map[string]string

func (s state) apply(r record, compacted bool) {
	switch {
	case !compacted:
		s[fmt.Sprint(r.offset)] = r.key + "=" + r.value
	case r.tombstone:
		delete(s, r.key)
	default:
		s[r.key] = fmt.Sprint(r.value, "@", r.offset)
	}
}

// states returns the state after each prefix of a log that has all the required records.
func states(log []record, compacted bool, required func(record) bool) []state {
	current := state{}
	all := []state{{}}
	for _, r := range log {
		if required(r) {
			all = nil
		}
		current.apply(r, compacted)
		all = append(all, maps.Clone(current))
	}
	return all
}

// hasRecord reports whether a record of any partition matches. It also passes the records after it.
func (t *topic) hasRecord(matches func(partition int, r record, later []record) bool) bool {
	for partition, log := range t.logs {
		for i, r := range log {
			if matches(partition, r, log[i+1:]) {
				return true
			}
		}
	}
	return false
}

// mayBeCompacted reports whether the cleaner had reason to remove a record, or its marker, by some time.
func (r record) mayBeCompacted(later []record, by time.Time) bool {
	supersedes := func(next record) bool { return next.key == r.key && window{latest: by}.allows(next.write) }
	return r.tombstone || r.transactional || slices.ContainsFunc(later, supersedes)
}
