package share

import (
	"math"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/format/record"
)

// Limits are the settings of a share group. They may change at any time.
type Limits struct {
	LockDuration       time.Duration // share.record.lock.duration.ms
	MaxDeliveries      int16         // share.delivery.count.limit
	MaxInFlight        int64         // share.partition.max.record.locks
	HasDeadLetterTopic bool          // rejected and undeliverable records become dead letters (KIP-1191)
}

// Range is a range of offsets that includes both First and Last.
type Range struct{ First, Last int64 }

// Batch is the offset range of a record batch in the log.
type Batch struct {
	Range
	HiddenFromConsumers bool // no consumer may see its records, as in an aborted or a control batch
}

// LogRead lists, in order, the batches that a read of the log found from the offset From on. The offsets
// between the batches have no records.
type LogRead struct {
	From    int64
	Batches []Batch
}

// FetchOptions say how many records a ShareFetch asks for.
type FetchOptions struct {
	MaxRecords int
	// StrictLimit makes MaxRecords a hard limit. Otherwise whole batches are acquired, because clients have to
	// decode whole batches anyway.
	StrictLimit bool
	BatchSize   int // without StrictLimit: about how many records a range of first deliveries holds
}

// Acquired is a range of records that a fetch has acquired.
type Acquired struct {
	Range
	Deliveries int16 // the delivery count, including this delivery
}

// AckType is the way in which a member acknowledges a record.
type AckType int8

// The types of acknowledgements, as on the wire.
const (
	AckGap     AckType = 0 // there is no such record
	AckAccept  AckType = 1
	AckRelease AckType = 2
	AckReject  AckType = 3
	AckRenew   AckType = 4
)

// Ack acknowledges a range of records. Types has either one element for the whole range, or one per offset.
type Ack struct {
	Range
	Types []AckType
}

// offsetRun, called a run, is a range of consecutive in-flight offsets that all have the same state.
type offsetRun struct {
	Range
	state      int8 // one of record.ShareAvailable, record.ShareAcquired and so on
	deliveries int16
	// firstDeliverySize is how many records were acquired together when the run's records were first delivered;
	// see redeliveryLimit. It is 0 if the records were never delivered or do not exist.
	firstDeliverySize int32
	member            string // the member that has acquired the records
	lockDeadline      time.Time
	planID            uint64 // the pending plan that changes the run, or 0
	plannedState      int8   // the state that the run has when that plan is committed
	rejected          bool   // the planned change is due to a rejection by the member
}

func (r *offsetRun) hasSameState(o *offsetRun) bool {
	return r.state == o.state && r.deliveries == o.deliveries && r.firstDeliverySize == o.firstDeliverySize &&
		r.member == o.member && r.lockDeadline.Equal(o.lockDeadline) && r.planID == o.planID &&
		r.plannedState == o.plannedState && r.rejected == o.rejected
}

func (r *offsetRun) len() int64 { return r.Last - r.First + 1 }

// isAcquiredWithoutPlan reports whether the run is acquired and no plan is pending for it. Only then can the
// run be acknowledged or released.
func (r *offsetRun) isAcquiredWithoutPlan() bool {
	return r.state == record.ShareAcquired && r.planID == 0
}

func isTerminal(state int8) bool {
	return state == record.ShareAcknowledged || state == record.ShareArchived
}

// Partition is one partition of one share group. Its runs are sorted, and cover every offset in [start, end).
// It is not safe for concurrent use.
type Partition struct {
	limits     Limits
	start, end int64
	runs       []offsetRun
	lastPlanID uint64

	// storedStart is the highest start offset that the share coordinator is known to have stored. The offsets
	// from storedStart to start may be complete only in memory: this leader moves start past offsets whose
	// records its log no longer has, and stores the new start offset afterwards.
	storedStart int64
	// storedProgress is the start offset plus the DeliveryComplete count at the share coordinator, or
	// unknownProgress. The group's lag is the distance from there to the high watermark.
	storedProgress int64
	progressPlanID uint64 // the pending plan from PlanProgress, or 0
}

const unknownProgress = -1

// New returns a partition with the given start offset and no records in flight.
func New(start int64, limits Limits) *Partition {
	return &Partition{limits: limits, start: start, end: start, storedStart: start, storedProgress: start}
}

// Load returns a partition with the state that the share coordinator has stored. Acquisitions are not stored,
// so records that were acquired and never acknowledged are available again. The coordinator does not
// return its DeliveryComplete count, which is taken to match the batches, as in Apache Kafka.
func Load(start int64, batches []record.ShareBatch, limits Limits) *Partition {
	p := New(start, limits)
	for _, b := range orderByFirstOffset(batches) {
		first := max(b.First, p.end)
		if b.Last < first {
			continue
		}
		p.appendRunThrough(first-1, offsetRun{state: record.ShareAvailable})
		p.appendRunThrough(b.Last, offsetRun{
			state: b.State, deliveries: b.DeliveryCount, firstDeliverySize: int32(b.Last - b.First + 1),
		})
	}
	p.advanceStart()
	p.storedProgress = p.start + int64(p.deliveryCompleteCount())
	return p
}

// MarkStartUnstored declares that the start offset given to Load was chosen by this leader, and that the
// share coordinator has not stored it.
func (p *Partition) MarkStartUnstored() { p.storedStart, p.storedProgress = 0, unknownProgress }

// IsAheadOfLog reports whether the share partition's end offset is beyond logEnd, the end offset of the log.
// The group may then never get the records that are later appended between the two offsets.
func (p *Partition) IsAheadOfLog(logEnd int64) bool { return p.end > logEnd }

// appendRunThrough appends a run with r's state for the offsets from p.end through last, if there are any.
func (p *Partition) appendRunThrough(last int64, r offsetRun) {
	if last >= p.end {
		r.First, r.Last = p.end, last
		p.runs = append(p.runs, r)
		p.end = last + 1
	}
}

// SetLimits replaces the limits. Existing locks and plans are not affected.
func (p *Partition) SetLimits(l Limits) { p.limits = l }

// Start returns the share-partition start offset. All records before it are complete.
func (p *Partition) Start() int64 { return p.start }

// End returns the offset after the last record that is, or was, in flight.
func (p *Partition) End() int64 { return p.end }

// NextFetchOffset returns the offset at which a fetch should read: the first available record, or else the
// end. It returns false if no record is available and the limit on records in flight is reached.
func (p *Partition) NextFetchOffset() (int64, bool) {
	for i := range p.runs {
		if r := &p.runs[i]; r.state == record.ShareAvailable {
			return r.First, true
		}
	}
	return p.end, p.inFlightCapacity() > 0
}

// inFlightCapacity returns how many more records may be in flight. Archived gaps do not count, because a gap
// can span very many offsets and takes only one run of memory.
func (p *Partition) inFlightCapacity() int64 {
	capacity := p.limits.MaxInFlight
	for i := range p.runs {
		if r := &p.runs[i]; r.deliveries > 0 || !isTerminal(r.state) {
			capacity -= r.len()
		}
	}
	return capacity
}

// Acquire locks available records for a member, and returns their ranges. read must begin at NextFetchOffset.
// Acquiring the whole last batch may exceed the limit on records in flight. Records that were delivered many
// times are not acquired together with others, and come in ever smaller ranges (see redeliveryLimit), so that
// a record that the application cannot process does not cause its neighbors to be archived too.
func (p *Partition) Acquire(now time.Time, member string, read LogRead, options FetchOptions) []Acquired {
	acq := acquisition{p: p, now: now, member: member, remaining: int64(options.MaxRecords), options: options}
	lastAllowed := int64(math.MaxInt64)
	if capacity := p.inFlightCapacity(); capacity > 0 {
		acq.remaining = min(acq.remaining, capacity)
	} else {
		lastAllowed = p.end - 1
	}
	from := read.From
	for _, b := range read.Batches {
		// A marker after the last record is passed at once, because the member may never fetch again.
		if acq.remaining <= 0 && !b.HiddenFromConsumers {
			break
		}
		// Archive the gap before the batch even if there is no capacity for the batch. Offsets in the gap that are
		// still Available use up capacity, and could otherwise block every fetch.
		p.archiveGap(Range{from, b.First - 1})
		if b.First > lastAllowed {
			break
		}
		from = b.Last + 1
		if b.HiddenFromConsumers {
			p.archiveGap(b.Range)
			continue
		}
		b.Last = min(b.Last, lastAllowed)
		p.appendRunThrough(b.Last, offsetRun{state: record.ShareAvailable})
		acq.acquireRange(b.Range)
	}
	acq.recordFirstDeliverySize()
	p.mergeRuns()
	p.advanceStart()
	return acq.acquired
}

// archiveGap archives the available offsets of a range that has no visible records.
func (p *Partition) archiveGap(in Range) {
	if in.Last < max(in.First, p.start) {
		return
	}
	p.appendRunThrough(in.Last, offsetRun{state: record.ShareAvailable})
	p.forEachRun(in, func(r *offsetRun) {
		if r.state == record.ShareAvailable {
			r.state, r.deliveries, r.firstDeliverySize = record.ShareArchived, 0, 0
		}
	})
}

// acquisition holds the state of one call of Acquire.
type acquisition struct {
	p         *Partition
	now       time.Time
	member    string
	remaining int64 // how many more records may be acquired
	options   FetchOptions
	acquired  []Acquired

	throttled bool // this call acquires only records to which redeliveryLimit applies
}

// acquireRange acquires the available records of one batch. Records to which redeliveryLimit applies
// (throttled records) are never acquired together with other records. The acquisition therefore ends at the
// first throttled record that follows an unthrottled one, and the other way round.
func (a *acquisition) acquireRange(in Range) {
	p := a.p
	limit := int64(math.MaxInt64)
	if a.options.StrictLimit {
		limit = a.remaining
	}
	p.splitRunAt(in.First)
	p.splitRunAt(in.Last + 1)
	for i := p.findRun(in.First); i < len(p.runs) && p.runs[i].First <= in.Last && limit > 0; i++ {
		r := &p.runs[i]
		if r.state != record.ShareAvailable {
			continue
		}
		throttle := p.redeliveryLimit(r)
		if throttle > 0 && a.acquired == nil {
			limit, a.remaining, a.throttled = min(limit, throttle), 0, true
		}
		if (throttle > 0) != a.throttled {
			a.remaining = 0
			return
		}
		if r.len() > limit {
			p.splitRunAt(r.First + limit)
			r = &p.runs[i]
		}
		r.state, r.member, r.lockDeadline = record.ShareAcquired, a.member, a.now.Add(p.limits.LockDuration)
		r.deliveries++
		limit -= r.len()
		a.remaining -= r.len()
		a.addToResult(r, r.First == in.First)
	}
}

// redeliveryLimit returns how many records may be acquired at once if the first of them is in r, or 0 for no
// limit. Once half of the allowed deliveries are used, the limit is half of firstDeliverySize, and it halves
// again with each delivery. The last allowed delivery has a single record.
func (p *Partition) redeliveryLimit(r *offsetRun) int64 {
	threshold := max(2, (p.limits.MaxDeliveries+1)/2)
	switch {
	case r.deliveries < threshold:
		return 0
	case r.deliveries >= p.limits.MaxDeliveries-1:
		return 1
	}
	return max(int64(r.firstDeliverySize)>>min(r.deliveries-threshold+1, 31), 1)
}

// addToResult adds a run to the acquired ranges. If the run directly follows the previous range and has the
// same delivery count, the run extends that range. The exception is a range of first deliveries that has
// reached FetchOptions.BatchSize: a run that starts a batch of the log (startsBatch) then begins a new range.
func (a *acquisition) addToResult(r *offsetRun, startsBatch bool) {
	if k := len(a.acquired); k > 0 && a.acquired[k-1].Last+1 == r.First &&
		a.acquired[k-1].Deliveries == r.deliveries {
		last, size := &a.acquired[k-1], int64(a.options.BatchSize)
		full := !a.options.StrictLimit && size > 0 && r.deliveries == 1 && r.First-last.First >= size
		if !full || !startsBatch {
			last.Last = r.Last
			return
		}
	}
	a.acquired = append(a.acquired, Acquired{r.Range, r.deliveries})
}

// recordFirstDeliverySize counts the records that this acquisition delivers for the first time, and stores
// that count as the firstDeliverySize of their runs.
func (a *acquisition) recordFirstDeliverySize() {
	n, p := int64(0), a.p
	for _, got := range a.acquired {
		if got.Deliveries == 1 {
			n += got.Last - got.First + 1
		}
	}
	for _, got := range a.acquired {
		if got.Deliveries == 1 {
			p.forEachRun(got.Range, func(r *offsetRun) { r.firstDeliverySize = int32(n) })
		}
	}
}

// forEachRun splits the runs at both ends of a range, and calls f for each run inside it.
func (p *Partition) forEachRun(in Range, f func(*offsetRun)) {
	p.splitRunAt(in.First)
	p.splitRunAt(in.Last + 1)
	for i := p.findRun(in.First); i < len(p.runs) && p.runs[i].First <= in.Last; i++ {
		f(&p.runs[i])
	}
}

// findRun returns the index of the first run that ends at or after an offset.
func (p *Partition) findRun(offset int64) int {
	i, _ := slices.BinarySearchFunc(p.runs, offset, func(r offsetRun, o int64) int {
		if r.Last < o {
			return -1
		}
		return 1
	})
	return i
}

// splitRunAt splits the run that contains an offset, so that a run begins there.
func (p *Partition) splitRunAt(offset int64) {
	i := p.findRun(offset)
	if i == len(p.runs) || p.runs[i].First >= offset {
		return
	}
	second := p.runs[i]
	second.First, p.runs[i].Last = offset, offset-1
	p.runs = slices.Insert(p.runs, i+1, second)
}

// mergeRuns merges adjacent runs that have the same state.
func (p *Partition) mergeRuns() {
	out := p.runs[:0]
	for _, r := range p.runs {
		if n := len(out); n > 0 && out[n-1].hasSameState(&r) {
			out[n-1].Last = r.Last
		} else {
			out = append(out, r)
		}
	}
	clear(p.runs[len(out):])
	p.runs = out
}

// advanceStart moves the start offset past the leading runs that are Acknowledged or Archived.
func (p *Partition) advanceStart() {
	i := 0
	for i < len(p.runs) && isTerminal(p.runs[i].state) {
		p.start = p.runs[i].Last + 1
		i++
	}
	p.runs = slices.Delete(p.runs, 0, i)
	p.end = max(p.end, p.start)
}

// AdvanceLogStart drops the records before the log start offset, whatever their state.
func (p *Partition) AdvanceLogStart(offset int64) {
	if offset <= p.start {
		return
	}
	p.splitRunAt(offset)
	p.runs = slices.Delete(p.runs, 0, p.findRun(offset))
	p.start, p.end = offset, max(p.end, offset)
	p.advanceStart()
}

// NextLockDeadline returns the time at which the next acquisition lock expires, or the zero time if there is
// none.
func (p *Partition) NextLockDeadline() (at time.Time) {
	for i := range p.runs {
		if r := &p.runs[i]; r.isAcquiredWithoutPlan() && (at.IsZero() || r.lockDeadline.Before(at)) {
			at = r.lockDeadline
		}
	}
	return at
}

// InFlightCounts returns the number of offsets in flight and the number of runs that hold them, for metrics.
func (p *Partition) InFlightCounts() (offsets, ranges int64) {
	return p.end - p.start, int64(len(p.runs))
}

// areMalformedAcks reports whether acknowledgements are invalid whatever the state of the partition. That is
// so if a range is empty, if the ranges are out of order, or if a range has an unknown type or the wrong
// number of types. As in Apache Kafka, a range may begin at offset -1, but not lower.
func areMalformedAcks(acks []Ack) bool {
	last := int64(-1)
	for _, a := range acks {
		n := a.Last - a.First + 1
		isOutOfOrder, isEmpty := a.First < last, n < 1
		typesFitRange := len(a.Types) == 1 || int64(len(a.Types)) == n // one for all offsets, or one for each
		if isOutOfOrder || isEmpty || !typesFitRange {
			return true
		}
		for _, t := range a.Types {
			if t < AckGap || t > AckRenew {
				return true
			}
		}
		last = a.Last
	}
	return false
}
