package lifecycle

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalda/kalda/test/operator"
)

// outcome is what a producer knows about a record.
type outcome int

const (
	unknown      outcome = iota // it may be stored or not
	acknowledged                // it must be stored; in a transaction, the commit was acknowledged
	aborted                     // no read_committed consumer may see it
)

type partition struct {
	topic string
	index int32
}

type position struct {
	partition
	offset int64
}

func (p position) String() string { return fmt.Sprintf("%s-%d@%d", p.topic, p.index, p.offset) }

// write is one record that a client has sent.
type write struct {
	position
	outcome  outcome
	decided  time.Time // when the producer learnt the outcome
	partner  string    // the key of the other record of its transaction
	consumed bool      // the group has received it
}

// writes is indexed by the records' keys, which are unique.
type writes map[string]write

// contents says where a read_committed consumer finds each key.
type contents map[string][]position

// history is what the cluster has told its clients.
type history struct {
	writes  writes
	schemas map[int]string
	commits map[partition]int64 // the group's acknowledged offsets
}

// ledger guards the history while the clients add to it.
type ledger struct {
	mu      sync.Mutex
	history history
}

func newLedger() *ledger {
	return &ledger{history: history{writes{}, map[int]string{}, map[partition]int64{}}}
}

func (l *ledger) update(change func(history)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change(l.history)
}

func (l *ledger) edit(key string, change func(*write)) {
	l.update(func(h history) {
		w := h.writes[key]
		change(&w)
		h.writes[key] = w
	})
}

func (l *ledger) snapshot() (copied history) {
	l.update(func(h history) {
		copied = history{maps.Clone(h.writes), maps.Clone(h.schemas), maps.Clone(h.commits)}
	})
	return copied
}

// asOf returns what must hold for a copy that began at that time: it may lack what was acknowledged later.
func (all writes) asOf(begin time.Time) writes {
	earlier := maps.Clone(all)
	for key, w := range earlier {
		if w.outcome == acknowledged && w.decided.After(begin) {
			w.outcome = unknown
			earlier[key] = w
		}
	}
	return earlier
}

// checkStored compares the writes with what a cluster holds.
func (all writes) checkStored(stored contents) error {
	var faults []string
	for key, w := range all {
		found := stored[key]
		switch {
		case len(found) > 1:
			faults = append(faults, fmt.Sprintf("%s is duplicated: %v", key, found))
		case len(found) == 0 && w.outcome == acknowledged:
			faults = append(faults, fmt.Sprintf("%s is lost from %v", key, w.position))
		case len(found) == 0:
		case w.outcome == aborted:
			faults = append(faults, fmt.Sprintf("%s was aborted, but is visible at %v", key, found[0]))
		case w.outcome == acknowledged && found[0] != w.position:
			faults = append(faults, fmt.Sprintf("%s has moved from %v to %v", key, w.position, found[0]))
		case w.partner != "" && len(stored[w.partner]) == 0:
			faults = append(faults, fmt.Sprintf("%s is visible without the rest of its transaction", key))
		}
	}
	return operator.Summarize(faults)
}

// checkConsumed compares the writes with what the group has received.
func (all writes) checkConsumed() error {
	var faults []string
	for key, w := range all {
		if w.outcome == acknowledged && !w.consumed {
			faults = append(faults, fmt.Sprintf("the group has missed %s at %v", key, w.position))
		}
		if w.outcome == aborted && w.consumed {
			faults = append(faults, fmt.Sprintf("the group has received %s, which was aborted", key))
		}
	}
	return operator.Summarize(faults)
}

func TestLedgerNamesEachFault(t *testing.T) {
	here, there := position{offset: 1}, position{offset: 2}
	delivered := write{position: here, outcome: acknowledged, consumed: true}
	begin := time.Unix(100, 0)
	for _, c := range []struct {
		write  write
		stored []position
		want   string
	}{
		{delivered, []position{here}, "<nil>"},
		{write{outcome: unknown}, nil, "<nil>"},
		{write{outcome: acknowledged, decided: begin.Add(time.Second)}, nil, "<nil>"},
		{delivered, nil, "is lost"},
		{delivered, []position{there}, "has moved"},
		{delivered, []position{here, there}, "is duplicated"},
		{write{outcome: aborted, decided: begin.Add(time.Second)}, []position{here}, "is visible at"},
		{write{partner: "other"}, []position{here}, "without the rest"},
		{write{position: here, outcome: acknowledged}, []position{here}, "has missed"},
		{write{outcome: aborted, consumed: true}, nil, "has received"},
	} {
		l := newLedger()
		l.edit("key", func(w *write) { *w = c.write })
		all := l.snapshot().writes.asOf(begin)
		err := errors.Join(all.checkStored(contents{"key": c.stored}), all.checkConsumed())
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}
