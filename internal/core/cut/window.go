package cut

import (
	"errors"
	"fmt"
	"math"
	"sort"

	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/record"
)

const (
	// OffsetsTopic holds the groups' positions. A transaction that commits positions has a part in it.
	OffsetsTopic = "__consumer_offsets"

	// maxEntries bounds the batches and positions that a Window remembers.
	maxEntries = 1 << 20
	// never is later than every reading.
	never = math.MaxInt
)

// span says when a batch was committed: after one reading began, and by the end of another. Readings count
// from 1 and do not overlap, so they order batches of different partitions without a clock.
type span struct{ after, by int }

func (s span) precedes(other span) bool { return s.by < other.after }

// level is a high watermark, with the first and the last reading that found it.
type level struct {
	offset      int64
	first, last int
}

// tail is a partition from where the window begins.
type tail struct {
	name   ident.TopicPartition
	end    int64 // of the batches so far
	levels []level
	lanes  map[int64]*lane // by producer
}

func (t *tail) spanOf(offset int64) span {
	i := sort.Search(len(t.levels), func(i int) bool { return t.levels[i].offset > offset })
	s := span{by: never}
	if i > 0 {
		s.after = t.levels[i-1].last
	}
	if i < len(t.levels) {
		s.by = t.levels[i].first
	}
	return s
}

// lane is what one producer has written to a tail, without its aborted transactions.
type lane struct {
	producer  int64
	tail      *tail
	committed []*part
	open      *part
}

// part is a transaction in one partition.
type part struct {
	lane  *lane
	index int // in lane.committed
	// batches are the offsets of its batches. Those before the window may be missing, even all.
	batches []int64
	marker  int64
	// A marker has the epoch of its batches, or the next one if the epoch rises with each transaction.
	epoch, markerEpoch int16

	positions map[Key]loggedPosition
	// continues are the parts that committed the same groups' previous positions.
	continues []*part
}

// Key identifies a group's position.
type Key struct {
	Group     string
	Partition ident.TopicPartition
}

type loggedPosition struct {
	backupfile.Position
	loggedAt int64 // its offset in OffsetsTopic
}

// Window is the end of a backup. Its driver copies the partitions, reads the groups' positions, and then
// alternates between reading high watermarks and copying up to them, until Decide has no doubts.
type Window struct {
	tails    map[ident.TopicPartition]*tail
	readings int
	// settled has, by producer, the times at which none of its transactions had only some of its markers.
	settled map[int64][]span

	lastCommit  map[Key]*part
	plainCommit map[Key]int64 // the offset of the last commit or deletion outside a transaction
	entries     int
	err         error
}

// NewWindow begins at the given offsets, which were committed before the first reading. Those of OffsetsTopic
// are optional, and must be its last stable offsets from before the positions were read.
func NewWindow(starts map[ident.TopicPartition]int64) *Window {
	w := &Window{
		tails: map[ident.TopicPartition]*tail{}, settled: map[int64][]span{},
		lastCommit: map[Key]*part{}, plainCommit: map[Key]int64{},
	}
	for p, start := range starts {
		w.tails[p] = &tail{name: p, end: start, lanes: map[int64]*lane{}}
	}
	return w
}

// Partitions returns all partitions, and those in which the window has met transactions.
func (w *Window) Partitions() (all, transactional []ident.TopicPartition) {
	for p, t := range w.tails {
		all = append(all, p)
		if len(t.lanes) > 0 {
			transactional = append(transactional, p)
		}
	}
	return all, transactional
}

// End returns the offset at which a partition's next batches must begin.
func (w *Window) End(p ident.TopicPartition) int64 { return w.tails[p].end }

// DropOffsetsTopic goes on without OffsetsTopic.
func (w *Window) DropOffsetsTopic() {
	for p := range w.tails {
		if p.Topic == OffsetsTopic {
			delete(w.tails, p)
		}
	}
}

// OnReading takes high watermarks of any partitions. They were requested after the previous ones had arrived.
func (w *Window) OnReading(watermarks map[ident.TopicPartition]int64) {
	w.readings++
	for p, offset := range watermarks {
		t := w.tails[p]
		last := len(t.levels) - 1
		switch {
		case offset < t.end || last >= 0 && offset < t.levels[last].offset:
			w.err = fmt.Errorf("the high watermark of %v has gone back", p)
		case last >= 0 && offset == t.levels[last].offset:
			t.levels[last].last = w.readings
		default:
			t.levels = append(t.levels, level{offset, w.readings, w.readings})
		}
	}
}

// OnOpen takes a transaction that was found open before the first reading.
func (w *Window) OnOpen(p ident.TopicPartition, producer int64, epoch int16, firstOffset int64) {
	if t := w.tails[p]; t != nil && firstOffset < t.end {
		t.laneOf(producer).addBatch(epoch, firstOffset)
	}
}

// OnSettled takes a coordinator's word, since the last reading, that a producer is not committing.
func (w *Window) OnSettled(producer int64) {
	w.settled[producer] = append(w.settled[producer], span{after: w.readings + 1, by: w.readings})
}

// OnBatches takes all that a partition holds between two offsets. The first must be its End.
func (w *Window) OnBatches(p ident.TopicPartition, batches []byte, from, to int64) {
	t := w.tails[p]
	if t == nil || w.err != nil {
		return
	}
	var records int64
	for v := range views(batches) {
		records += int64(v.Count())
		if v.Transactional() {
			w.onTransactional(t.laneOf(v.ProducerID()), v)
		}
		if p.Topic == OffsetsTopic && !v.Control() {
			if err := w.onPositions(t, v); err != nil {
				w.err = fmt.Errorf("offset %d of %v: %w", v.BaseOffset(), p, err)
			}
		}
	}
	// What is gone may have been replaced or consumed by a transaction that the cut would undo.
	if from != t.end || records != to-from {
		w.err = fmt.Errorf("the newest records of %v were compacted or deleted", p)
	}
	if w.entries > maxEntries {
		w.err = errors.New("the backup is too far behind the producers")
	}
	t.end = to
}

func (t *tail) laneOf(producer int64) *lane {
	if t.lanes[producer] == nil {
		t.lanes[producer] = &lane{producer: producer, tail: t}
	}
	return t.lanes[producer]
}

func (l *lane) addBatch(epoch int16, offset int64) {
	if l.open == nil {
		l.open = &part{lane: l, epoch: epoch}
	}
	l.open.batches = append(l.open.batches, offset)
}

func (w *Window) onTransactional(l *lane, v batch.View) {
	w.entries++
	if !v.Control() {
		l.addBatch(v.ProducerEpoch(), int64(v.BaseOffset()))
		return
	}
	p := l.open
	l.open = nil
	endsNothing := p == nil && len(l.committed) > 0
	if endsNothing || commitKey(v) == nil {
		return
	}
	if p == nil {
		p = &part{lane: l, epoch: v.ProducerEpoch()}
	}
	p.index, p.marker, p.markerEpoch = len(l.committed), int64(v.BaseOffset()), v.ProducerEpoch()
	l.committed = append(l.committed, p)
	for key := range p.positions {
		if previous := w.lastCommit[key]; previous != nil {
			p.continues = append(p.continues, previous)
		}
		w.lastCommit[key] = p
	}
}

func (w *Window) onPositions(t *tail, v batch.View) error {
	records, err := v.Records(nil)
	if err != nil {
		return err
	}
	defer records.Close()
	for r := new(batch.Record); w.entries <= maxEntries && records.Next(r); {
		k, err := record.DecodeGroupKey(r.Key)
		if err != nil || k.Kind != record.KindOffsetCommit {
			continue
		}
		w.entries++
		key := Key{k.Group, ident.TopicPartition{Topic: k.Topic, Partition: k.Partition}}
		loggedAt := int64(v.BaseOffset()) + int64(r.OffsetDelta)
		if !v.Transactional() {
			w.plainCommit[key] = loggedAt
			continue
		}
		value, err := record.DecodeOffsetValue(r.Value)
		if err != nil {
			return err
		}
		p := t.lanes[v.ProducerID()].open
		if p.positions == nil {
			p.positions = map[Key]loggedPosition{}
		}
		position := backupfile.Position{Offset: value.Offset, Metadata: []byte(value.Metadata)}
		p.positions[key] = loggedPosition{position, loggedAt}
	}
	return records.Err()
}
