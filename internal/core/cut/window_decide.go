package cut

import (
	"errors"
	"maps"
	"slices"

	"github.com/kalda/kalda/internal/format/backupfile"
)

// Outcome is the cut of a Window.
type Outcome struct {
	Decision
	// Positions replace those that were read before the window.
	Positions map[Key]backupfile.Position
	// Repeating are the groups whose positions may be older than their results, sorted.
	Repeating []string
	// Idle means that no transaction is open or undone.
	Idle bool
}

// Decide returns the smallest cut that is known to hold all that was committed before the first reading. More
// readings and batches can resolve its doubts. After an error, only a new window can succeed.
func (w *Window) Decide() (Outcome, error) {
	if w.err != nil {
		return Outcome{}, w.err
	}
	c := w.close(nil)
	if c.horizon == 0 {
		return Outcome{}, errors.New("some partitions could not be read to their ends")
	}
	if len(c.doubts) > 0 {
		// The positions of a torn transaction would skip work. Without them, the cut also needs less.
		c = w.close(c.doubts)
	}
	return c.outcome(), nil
}

// closure is a set of kept parts, which grows until it has all that they depend on.
type closure struct {
	*Window
	// horizon is the last reading up to which all partitions are copied.
	horizon int
	lanes   map[int64][]*lane // by producer
	// quiet has, by producer, the times at which all of its earlier transactions had all their markers.
	quiet map[int64]map[span]bool
	// distrusted are the producers whose positions are ignored.
	distrusted Doubts

	kept     map[*lane]int // how many of its committed parts
	consumed map[*tail]int64
	pending  []*part // kept, but not yet followed
	doubts   Doubts
}

func (w *Window) close(distrusted Doubts) *closure {
	c := &closure{
		Window: w, horizon: w.readings, lanes: map[int64][]*lane{}, quiet: map[int64]map[span]bool{},
		distrusted: distrusted, kept: map[*lane]int{}, consumed: map[*tail]int64{}, doubts: Doubts{},
	}
	for _, t := range w.tails {
		c.horizon = min(c.horizon, t.spanOf(t.end).after)
		for producer, l := range t.lanes {
			c.lanes[producer] = append(c.lanes[producer], l)
		}
	}
	for producer := range c.lanes {
		c.quiet[producer] = c.quietTimes(producer)
		// Any producer may have written a marker just before the first reading, where the window cannot see it.
		c.keepUpTo(producer, bound{completeBy: c.completeBy(producer, span{})})
	}
	for len(c.pending) > 0 {
		p := c.pending[0]
		c.pending = c.pending[1:]
		c.keepSiblings(p)
		c.keepInputs(p)
	}
	return c
}

// quietTimes relies on the coordinator, which admits no batch while a transaction lacks some of its markers.
func (c *closure) quietTimes(producer int64) map[span]bool {
	times := map[span]bool{}
	for _, s := range c.settled[producer] {
		times[s] = true
	}
	for _, l := range c.lanes[producer] {
		for i := 0; l.part(i) != nil; i++ {
			for _, offset := range l.part(i).batches {
				times[l.tail.spanOf(offset)] = true
			}
		}
	}
	return times
}

// part returns the committed parts by index, then the open one, and then nil.
func (l *lane) part(i int) *part {
	switch {
	case i < len(l.committed):
		return l.committed[i]
	case i == len(l.committed):
		return l.open
	}
	return nil
}

// completeBy returns a reading by whose end a transaction had all its markers, given the time of one.
func (c *closure) completeBy(producer int64, marker span) int {
	by := never
	for s := range c.quiet[producer] {
		if marker.precedes(s) {
			by = min(by, s.by)
		}
	}
	return by
}

// bound is what is known of a kept transaction.
type bound struct {
	part       *part // one of its parts, or nil
	marker     span  // of one of its markers
	completeBy int
}

// precedes reports whether p, of the same producer, is proved to belong to a later transaction.
func (b bound) precedes(p *part) bool {
	t, isOpen := p.lane.tail, p == p.lane.open
	if b.part != nil {
		if b.part.lane == p.lane {
			return isOpen || p.index > b.part.index
		}
		if isOpen && p.epoch > b.part.epoch || !isOpen && p.markerEpoch > b.part.markerEpoch {
			return true
		}
	}
	// All batches of a transaction precede all its markers.
	if n := len(p.batches); n > 0 && b.marker.precedes(t.spanOf(p.batches[n-1])) {
		return true
	}
	marker := p.marker
	if isOpen {
		marker = t.end
	}
	return b.completeBy < t.spanOf(marker).after
}

// keep keeps a part, and those before it in its lane.
func (c *closure) keep(p *part) {
	if n := c.kept[p.lane]; n <= p.index {
		c.pending = append(c.pending, p.lane.committed[n:p.index+1]...)
		c.kept[p.lane] = p.index + 1
	}
}

// keepUpTo keeps each part of a producer that may belong to the given transaction, or to an earlier one.
func (c *closure) keepUpTo(producer int64, b bound) {
	for _, l := range c.lanes[producer] {
		for p := l.part(c.kept[l]); p != nil && !b.precedes(p); p = l.part(c.kept[l]) {
			if p == l.open {
				c.doubts.Add(producer, l.tail.name, p.batches[0])
				break
			}
			c.keep(p)
		}
	}
}

// keepSiblings keeps the rest of a part's transaction.
func (c *closure) keepSiblings(p *part) {
	l := p.lane
	b := bound{part: p, marker: l.tail.spanOf(p.marker)}
	if b.marker.by >= c.horizon { // The copy may have nothing of some other part.
		c.doubts.Add(l.producer, l.tail.name, p.marker)
	}
	b.completeBy = c.completeBy(l.producer, b.marker)
	if next := l.part(p.index + 1); next != nil {
		b.completeBy = min(b.completeBy, l.tail.spanOf(next.batches[0]).by)
	}
	c.keepUpTo(l.producer, b)
}

// keepInputs keeps the transactions that wrote or processed the records before a part's positions.
func (c *closure) keepInputs(p *part) {
	if c.distrusted[p.lane.producer] != nil {
		return
	}
	for _, previous := range p.continues {
		c.keep(previous)
	}
	for key, position := range p.positions {
		t := c.tails[key.Partition]
		if t == nil || position.Offset <= c.consumed[t] {
			continue
		}
		c.consumed[t] = position.Offset
		for _, l := range t.lanes {
			for _, input := range l.committed[c.kept[l]:] {
				if len(input.batches) > 0 && input.batches[0] >= position.Offset {
					break
				}
				c.keep(input)
			}
		}
	}
}

func (c *closure) outcome() Outcome {
	o := Outcome{Doubts: c.doubts.Sorted(), Positions: map[Key]backupfile.Position{}}
	o.Idle = true
	latest := maps.Clone(c.plainCommit)
	repeating := map[string]bool{}
	for _, t := range c.tails {
		for producer, l := range t.lanes {
			n := c.kept[l]
			o.Idle = o.Idle && l.part(n) == nil
			if n < len(l.committed) {
				o.undo(t.name, producer, l.committed[n].marker)
			}
			for _, p := range l.committed[:n] {
				for key, position := range p.positions {
					if c.distrusted[producer] != nil {
						repeating[key.Group] = true
					} else if position.loggedAt >= latest[key] {
						o.Positions[key], latest[key] = position.Position, position.loggedAt
					}
				}
			}
		}
	}
	o.Repeating = slices.Sorted(maps.Keys(repeating))
	return o
}
