package cut

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/format/ident"
)

// modelBackup takes the steps of a Window's driver, while the producers go on.
type modelBackup struct {
	*model
	window     *Window
	partitions []ident.TopicPartition
	exact      bool // It may read the positions' log.
	asks       bool // It may ask the coordinators.
	read       map[Key]int64
	required   []*transaction
}

func beginBackup(m *model) *modelBackup {
	b := &modelBackup{model: m, partitions: allLogs, exact: m.IntN(3) > 0, asks: m.IntN(2) == 0}
	m.run(m.IntN(80))
	starts := m.watermarks(dataLogs)
	starts[positionsLog] = m.lastStable(positionsLog)
	m.pass()
	b.read, b.window = maps.Clone(m.positions), NewWindow(starts)
	if !b.exact {
		b.partitions = dataLogs
		b.window.DropOffsetsTopic()
	}
	for _, p := range dataLogs {
		m.pass()
		for _, x := range m.openIn(p) {
			b.window.OnOpen(p, x.producer, x.epoch, x.firsts[p])
		}
	}
	for _, x := range m.transactions {
		if !x.aborted && len(x.markers) > 0 {
			b.required = append(b.required, x)
		}
	}
	return b
}

func (b *modelBackup) extend() (ends map[ident.TopicPartition]int64) {
	b.window.OnReading(b.watermarks(b.partitions))
	b.pass()
	for _, x := range b.current {
		if b.asks && x != nil && (len(x.markers) == 0 || len(x.unmarked) == 0) {
			b.window.OnSettled(x.producer)
		}
	}
	for range b.IntN(4) {
		_, active := b.window.Partitions()
		slices.SortFunc(active, ident.TopicPartition.Compare)
		b.window.OnReading(b.watermarks(active))
	}
	b.window.OnReading(b.watermarks(b.partitions))
	ends = b.watermarks(b.partitions)
	for p, end := range ends {
		from := b.window.End(p)
		b.window.OnBatches(p, b.batches(p, from, end), from, end)
	}
	return ends
}

func (b *modelBackup) checkProved(o Outcome, kept map[*transaction]bool) {
	for _, x := range b.required {
		if !kept[x] {
			b.t.Fatalf("committed before the window, but absent: %+v", x)
		}
	}
	positions, processed := maps.Clone(b.read), map[Key]int64{}
	for key, position := range o.Positions {
		positions[key] = position.Offset
	}
	for _, x := range b.transactions {
		if x.aborted || x.key == (Key{}) {
			continue
		}
		position, isNew := positions[x.key], x.position > processed[x.key]
		processed[x.key] = x.position
		if isNew && !kept[x] && position >= x.position {
			b.t.Fatalf("position %d skips %+v", position, x)
		}
		if !b.exact || !kept[x] {
			continue
		}
		if position < x.position {
			b.t.Fatalf("position %d repeats %+v", position, x)
		}
		for _, input := range b.logs[x.key.Partition][:x.position] {
			if !input.of.aborted && !kept[input.of] {
				b.t.Fatalf("%+v has read the absent %+v", x, input.of)
			}
		}
	}
}

func TestWindowKeepsWholeTransactionsWithTheirPositions(t *testing.T) {
	unproved := 0
	forSeeds(t, func(m *model) {
		b := beginBackup(m)
		for range 12 {
			ends := b.extend()
			o, err := b.window.Decide()
			if err != nil {
				m.t.Fatal(err)
			}
			kept := m.restore(ends, o.Decision)
			if len(o.Doubts)+len(o.Repeating) == 0 {
				b.checkProved(o, kept)
				return
			}
		}
		unproved++
		if !m.oldClients {
			m.t.Fatal("no cut, although each transaction has its own epoch")
		}
	})
	t.Logf("%d runs with old clients end with doubts", unproved)
}

func TestWindowRefusesALogThatHasChanged(t *testing.T) {
	p := dataLogs[0]
	for want, change := range map[string]func(*Window){
		"compacted":     func(w *Window) { w.OnBatches(p, nil, 5, 6) },
		"gone back":     func(w *Window) { w.OnReading(map[ident.TopicPartition]int64{p: 4}) },
		"to their ends": func(w *Window) { w.OnReading(map[ident.TopicPartition]int64{p: 6}) },
	} {
		w := NewWindow(map[ident.TopicPartition]int64{p: 5})
		change(w)
		if _, err := w.Decide(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestLimitUndoesOrNamesWhatItDivides(t *testing.T) {
	forSeeds(t, func(m *model) {
		m.run(m.IntN(200))
		ends := m.watermarks(dataLogs)
		m.run(150)
		limit := NewLimit()
		for _, p := range dataLogs {
			limit.Add(p, m.batches(p, 0, m.end(p)), backupfile.Partition{}, ends[p])
		}
		forgets := m.IntN(10) == 0
		if forgets {
			limit.forgetOldest()
		}
		d := limit.Decide()
		m.restore(ends, d)
		if len(d.Doubts) > 0 && !m.oldClients && !forgets {
			m.t.Fatal(Describe(d.Doubts))
		}
	})
}

func TestEndsNameEachTornTransaction(t *testing.T) {
	forSeeds(t, func(m *model) {
		m.run(m.IntN(100))
		atRisk := NewEnds(m.nowMs)
		ends := m.watermarks(dataLogs)
		for p, end := range ends {
			if batches := m.batches(p, 0, end); HasTransactions(batches) {
				atRisk.Add(p, batches)
			}
		}
		m.restore(ends, Decision{Doubts: atRisk.Doubts()})
	})
}

func TestDescriptionIsBounded(t *testing.T) {
	doubts := Doubts{}
	for producer := range int64(150) {
		for i := range int32(10) {
			doubts.Add(producer, ident.TopicPartition{Topic: "a", Partition: i}, int64(i)-1)
		}
	}
	text := strings.Join(Describe(doubts.Sorted()), "\n")
	for _, want := range []string{"producer 99 ", "the end of a-0, a-1 at offset 0", "and 2 more", "50 more producers"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in %s", want, text)
		}
	}
}
