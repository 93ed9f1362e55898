package share

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/kalda/kalda/internal/format/record"
)

var limits = Limits{LockDuration: 30 * time.Second, MaxDeliveries: 3, MaxInFlight: 40}

func ack(first, last int64, types ...AckType) Ack { return Ack{Range{first, last}, types} }

// logRead returns a read that found these batches from an offset on.
func logRead(from int64, batches ...Range) LogRead {
	f := LogRead{From: from}
	for _, b := range batches {
		f.Batches = append(f.Batches, Batch{Range: b})
	}
	return f
}

// These requests were sent to Apache Kafka 4.4, and the plans are what it stored.
func TestAcquireAndAcknowledgeMatchApache(t *testing.T) {
	now := time.UnixMilli(1e12)
	p := New(0, Limits{LockDuration: 30 * time.Second, MaxDeliveries: 5, MaxInFlight: 2000})
	got := p.Acquire(now, "A", logRead(0, Range{0, 9}), FetchOptions{MaxRecords: 500})
	wantText(t, got, "[{{0 9} 1}]")
	plan, refused := p.Acknowledge(now, "A", []Ack{ack(0, 2, AckAccept)})
	wantText(t, refused, "<nil>")
	wantText(t, *plan, "{1 0 [{0 2 2 1 []}] 3 []}")
	p.Commit(plan)
	plan, _ = p.Acknowledge(now, "A", []Ack{ack(5, 5, AckRelease), ack(6, 6, AckReject), ack(7, 8, AckAccept, AckRelease)})
	wantText(t, *plan, "{2 3 [{5 5 0 1 []} {6 6 4 1 []} {7 7 2 1 []} {8 8 0 1 []}] 2 []}")
	p.Commit(plan)
	wantText(t, p.Acquire(now, "A", logRead(5, Range{0, 9}), FetchOptions{MaxRecords: 500}), "[{{5 5} 2} {{8 8} 2}]")
	plan, refused = p.Acknowledge(now, "A", []Ack{ack(2, 4, AckAccept)})
	wantText(t, refused, "<nil>")
	wantText(t, *plan, "{3 3 [{3 4 2 1 []}] 4 []}")
	p.Commit(plan)
	plan, refused = p.Acknowledge(now.Add(time.Second), "A", []Ack{ack(5, 5, AckRenew)})
	wantText(t, refused, "<nil>")
	if plan != nil {
		t.Fatalf("a renewal returned a plan: %+v", plan)
	}
	_, refused = p.Acknowledge(now, "A", []Ack{ack(5, 5, AckAccept), ack(3, 3, AckAccept)})
	wantText(t, refused, "&{INVALID_REQUEST }")
	_, refused = p.Acknowledge(now, "A", []Ack{ack(7, 8, AckAccept, AckAccept), ack(9, 9, AckGap)})
	wantText(t, refused, "&{INVALID_RECORD_STATE The offset cannot be acknowledged. The offset is not acquired.}")
	_, refused = p.Acknowledge(now, "B", []Ack{ack(9, 9, AckAccept)})
	wantText(t, refused, "&{INVALID_RECORD_STATE Member is not the owner of batch record}")
	_, refused = p.Acknowledge(now, "A", []Ack{ack(9, 10, AckAccept)})
	wantText(t, refused, "&{INVALID_REQUEST Batch record not found. The last offset in request is past acquired records.}")
	plan, _ = p.Acknowledge(now, "A", []Ack{ack(9, 9, AckAccept)})
	wantText(t, *plan, "{5 5 [{9 9 2 1 []}] 3 []}")
	p.Commit(plan)
	plan = p.ReleaseMember("A")
	wantText(t, *plan, "{6 5 [{5 5 0 2 []} {8 8 0 2 []}] 3 []}")
	p.Commit(plan)
	wantText(t, p.Acquire(now, "B", logRead(5, Range{5, 9}), FetchOptions{MaxRecords: 500}), "[{{5 5} 3} {{8 8} 3}]")
}

// While nothing is in flight, Apache Kafka 4.4 gives this error for every offset that is not before the
// start.
func TestAcknowledgementWithNothingInFlight(t *testing.T) {
	now := time.UnixMilli(0)
	p := New(3, limits)
	for _, outside := range []Ack{ack(3, 3, AckAccept), ack(900, 900, AckAccept), ack(2, 3, AckAccept), ack(3, 9, AckRelease)} {
		_, refused := p.Acknowledge(now, "A", []Ack{ack(0, 0, AckAccept), outside})
		wantText(t, refused, "&{INVALID_RECORD_STATE Batch record not found. "+
			"The request batch offsets are not found in the cache.}")
	}
	_, refused := p.Acknowledge(now, "A", []Ack{ack(0, 2, AckAccept)})
	wantText(t, refused, "<nil>")
}

// When two members acknowledge concurrently, the later plan counts the complete records of both. If the
// earlier plan is stored last, its count is corrected.
func TestConcurrentPlansCorrectTheCompleteCount(t *testing.T) {
	now := time.UnixMilli(0)
	p := New(0, limits)
	p.Acquire(now, "A", logRead(0, Range{0, 9}), FetchOptions{MaxRecords: 5, StrictLimit: true})
	p.Acquire(now, "B", logRead(5, Range{5, 9}), FetchOptions{MaxRecords: 5, StrictLimit: true})
	a, _ := p.Acknowledge(now, "A", []Ack{ack(0, 4, AckAccept)})
	b, _ := p.Acknowledge(now, "B", []Ack{ack(5, 9, AckAccept)})
	wantText(t, []int32{a.DeliveryComplete, b.DeliveryComplete}, "[5 10]")
	p.Commit(b)
	if correction := p.PlanProgress(); correction != nil {
		t.Errorf("got a correction while A has acquired records: %+v", correction)
	}
	p.Commit(a)
	correction := p.PlanProgress()
	wantText(t, *correction, "{3 10 [] 0 []}")
	if p.Commit(correction); p.PlanProgress() != nil {
		t.Error("the count was corrected twice")
	}
}

// A gap that compaction leaves between two records may be longer than the int32 count can hold.
func TestCompleteCountSaturatesOverALongGap(t *testing.T) {
	const far = 3 << 30
	p := New(0, limits)
	got := p.Acquire(time.UnixMilli(0), "A", logRead(0, Range{0, 0}, Range{far, far}), FetchOptions{MaxRecords: 9, StrictLimit: true})
	wantText(t, got, "[{{0 0} 1} {{3221225472 3221225472} 1}]")
	plan, _ := p.Acknowledge(time.UnixMilli(0), "A", []Ack{ack(far, far, AckAccept)})
	wantText(t, plan.DeliveryComplete, "2147483647")
}

// wantText fails the test unless got prints as want.
func wantText(t *testing.T, got any, want string) {
	t.Helper()
	if s := fmt.Sprint(got); s != want {
		t.Fatalf("%s, want %s", s, want)
	}
}

// Records that were acquired under the previous leader are available again. Offsets without a record are
// complete.
func TestLoadAndGaps(t *testing.T) {
	now := time.UnixMilli(1e12)
	p := Load(0, []record.ShareBatch{
		{First: 6, Last: 7, State: record.ShareAvailable, DeliveryCount: 2},
		{First: 0, Last: 2, State: record.ShareAcknowledged, DeliveryCount: 1},
		{First: 3, Last: 3, State: record.ShareArchived, DeliveryCount: 3},
	}, limits)
	wantText(t, fmt.Sprint(p.Start(), p.End()), "4 8")
	f := logRead(4, Range{5, 5}, Range{7, 9}, Range{12, 14})
	wantText(t, p.Acquire(now, "A", f, FetchOptions{MaxRecords: 100}), "[{{5 5} 1}]")
	wantText(t, p.Acquire(now, "A", f, FetchOptions{MaxRecords: 100}), "[{{7 7} 3}]") // The last delivery comes alone.
	wantText(t, p.Acquire(now, "A", f, FetchOptions{MaxRecords: 100}), "[{{8 9} 1} {{12 14} 1}]")
	wantText(t, p.Start(), "5")
	plan, _ := p.Acknowledge(now, "A", []Ack{ack(5, 5, AckAccept)})
	p.Commit(plan)
	wantText(t, p.Start(), "7")
	p.AdvanceLogStart(13)
	wantText(t, fmt.Sprint(p.Start(), p.End()), "13 15")
	_, refused := p.Acknowledge(now, "A", []Ack{ack(7, 14, AckAccept)})
	wantText(t, refused, "<nil>")
}

// The expected ranges are what Apache Kafka 4.4 acquires under these fetch sizes and in-flight limits.
func TestFetchAndInFlightLimits(t *testing.T) {
	now := time.UnixMilli(1e12)
	log := func(from int64) LogRead {
		return logRead(from, Range{0, 89}, Range{90, 119}, Range{120, 149}, Range{150, 249})
	}
	p := New(0, Limits{LockDuration: time.Second, MaxDeliveries: 5, MaxInFlight: 100})
	acquire := func(strict bool, want string) {
		t.Helper()
		from, _ := p.NextFetchOffset()
		wantText(t, p.Acquire(now, "A", log(from), FetchOptions{MaxRecords: 500, StrictLimit: strict}), want)
	}
	acknowledge := func(first, last int64, ackType AckType) {
		t.Helper()
		plan, refused := p.Acknowledge(now, "A", []Ack{ack(first, last, ackType)})
		wantText(t, refused, "<nil>")
		p.Commit(plan)
	}
	acquire(false, "[{{0 119} 1}]")
	if _, ok := p.NextFetchOffset(); ok {
		t.Fatal("a fetch is allowed although the in-flight limit is reached")
	}
	acknowledge(0, 30, AckAccept)
	acquire(false, "[{{120 149} 1}]")
	acknowledge(31, 89, AckAccept)
	acquire(false, "[{{150 249} 1}]")
	acknowledge(95, 100, AckRelease)
	acquire(false, "[{{95 100} 2}]")
	p = New(0, p.limits)
	acquire(true, "[{{0 99} 1}]")
	acquire(true, "[{{100 119} 1}]") // the rest of a partly acquired batch
	acknowledge(0, 30, AckAccept)
	acquire(true, "[{{120 130} 1}]")
	acknowledge(31, 89, AckAccept)
	acquire(true, "[{{131 170} 1}]")
	wantText(t, New(5, limits).Acquire(now, "A", logRead(5, Range{5, 9}, Range{10, 19}), FetchOptions{MaxRecords: 7, StrictLimit: true}), "[{{5 11} 1}]")
	f := logRead(5, Range{5, 9}, Range{10, 19}, Range{20, 29})
	wantText(t, New(5, limits).Acquire(now, "A", f, FetchOptions{MaxRecords: 7}), "[{{5 19} 1}]")
	p = New(0, limits)
	wantText(t, p.Acquire(now, "A", logRead(0, Range{0, 0}, Range{1e9, 1e9 + 1}), FetchOptions{MaxRecords: 500}), "[{{0 0} 1} {{1000000000 1000000001} 1}]")
	_, ok := p.NextFetchOffset()
	wantText(t, ok, "true") // Offsets without a record do not count against the limit.
	f = LogRead{0, []Batch{{Range{0, 2}, false}, {Range{3, 5}, true}, {Range{6, 6}, false}}}
	wantText(t, New(0, limits).Acquire(now, "A", f, FetchOptions{MaxRecords: 500}), "[{{0 2} 1} {{6 6} 1}]")
}

// Records that are released repeatedly are delivered in ever smaller ranges, as by Apache Kafka 4.4.
func TestRedeliveriesAreThrottled(t *testing.T) {
	for limit, want := range map[int16]string{
		2:  "0-159*1 0-159*2 ",
		3:  "0-159*1 0-159*2 0-0*3 1-1*3 2-2*3 3-3*3 4-4*3 ",
		4:  "0-159*1 0-159*2 0-79*3 0-0*4 1-1*4 2-2*4 3-3*4 ",
		5:  "0-159*1 0-159*2 0-159*3 0-79*4 0-0*5 1-1*5 2-2*5 ",
		7:  "0-159*1 0-159*2 0-159*3 0-159*4 0-79*5 0-39*6 0-0*7 ",
		10: "0-159*1 0-159*2 0-159*3 0-159*4 0-159*5 0-79*6 0-39*7 0-19*8 0-9*9 0-0*10 1-1*10 ",
	} {
		now, got := time.UnixMilli(1e12), ""
		p := New(0, Limits{LockDuration: time.Second, MaxDeliveries: limit, MaxInFlight: 2000})
		for len(got) < len(want) {
			from, _ := p.NextFetchOffset()
			parts := p.Acquire(now, "A", logRead(from, Range{0, 99}, Range{100, 159}), FetchOptions{MaxRecords: 500})
			if parts == nil {
				break
			}
			for _, a := range parts {
				got += fmt.Sprintf("%d-%d*%d ", a.First, a.Last, a.Deliveries)
			}
			p.Commit(p.ReleaseMember("A"))
		}
		if got != want {
			t.Errorf("limit %d:\n%s, want\n%s", limit, got, want)
		}
	}
}

// model has a log with gaps, and applies the delivery rules to each record separately. Its maps are keyed by
// offset.
type model struct {
	p             *Partition
	now           time.Time
	log           []Range
	isGap         map[int64]bool
	owner         map[int64]string
	lockDeadline  map[int64]time.Time
	deliveries    map[int64]int16
	done          map[int64]bool
	planned       map[int64]*Plan
	plans         []*Plan
	plannedStates map[*Plan]map[int64]int8
	givenUpState  int8           // the state after a rejection or the last delivery
	archiving     map[int64]bool // the record waits for its dead letter
	deadLetters   []DeadLetter
}

// TestPartitionAgainstRandomModel compares the runs with the model through acquisitions, acknowledgements,
// expired locks, ended sessions, slow or failed plans, and retention.
func TestPartitionAgainstRandomModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := &model{now: time.UnixMilli(1e12), isGap: map[int64]bool{}, archiving: map[int64]bool{}}
		l := limits
		if w.givenUpState, l.HasDeadLetterTopic = record.ShareArchived, rapid.Bool().Draw(t, "letters"); l.HasDeadLetterTopic {
			w.givenUpState = record.ShareArchiving
		}
		w.p = New(0, l)
		w.resetLeaderState()
		w.done, w.deliveries = map[int64]bool{}, map[int64]int16{}
		for at := int64(0); at < 120; {
			if rapid.IntRange(0, 5).Draw(t, "gap") == 0 {
				w.isGap[at] = true
				at++
				continue
			}
			n := rapid.Int64Range(1, 8).Draw(t, "batch")
			w.log = append(w.log, Range{at, at + n - 1})
			at += n
		}
		for range rapid.IntRange(1, 80).Draw(t, "steps") {
			w.step(t)
			w.check(t)
		}
		w.consumeRest(t)
	})
}

// resetLeaderState clears the locks and pending plans, which only the partition's leader knows.
func (w *model) resetLeaderState() {
	w.owner, w.lockDeadline, w.planned = map[int64]string{}, map[int64]time.Time{}, map[int64]*Plan{}
	w.plans, w.plannedStates = nil, map[*Plan]map[int64]int8{}
}

func (w *model) step(t *rapid.T) {
	member := rapid.SampledFrom([]string{"A", "B", "C"}).Draw(t, "member")
	switch rapid.IntRange(0, 10).Draw(t, "action") {
	case 0, 1, 2:
		w.fetch(t, member, rapid.IntRange(1, 20).Draw(t, "max"), rapid.Bool().Draw(t, "strict"))
	case 3, 4, 5:
		w.acknowledge(t, member)
	case 6:
		w.now = w.now.Add(rapid.SampledFrom([]time.Duration{time.Second, 31 * time.Second}).Draw(t, "wait"))
		w.expectRelease(t, w.p.ExpireLocks(w.now), func(at int64) bool { return !w.lockDeadline[at].After(w.now) })
	case 7:
		w.expectRelease(t, w.p.ReleaseMember(member), func(at int64) bool { return w.owner[at] == member })
	case 8:
		if len(w.plans) > 0 {
			w.finishPlan(rapid.IntRange(0, len(w.plans)-1).Draw(t, "plan"), rapid.Bool().Draw(t, "commit"))
		}
	case 9:
		if len(w.deadLetters) > 0 {
			w.archiveDeadLetter(t, rapid.IntRange(0, len(w.deadLetters)-1).Draw(t, "letter"))
		}
	default:
		start := w.p.Start() + rapid.Int64Range(0, 2).Draw(t, "retention")
		for at := range start {
			w.done[at] = true
		}
		w.p.AdvanceLogStart(start)
	}
}

func (w *model) fetch(t *rapid.T, member string, maxRecords int, strict bool) {
	from, ok := w.p.NextFetchOffset()
	read := LogRead{From: from}
	for _, b := range w.log {
		if b.Last >= from && ok {
			read.Batches = append(read.Batches, Batch{Range: b})
		}
	}
	read.Batches = read.Batches[:min(len(read.Batches), 4)]
	total := 0
	for _, a := range w.p.Acquire(w.now, member, read, FetchOptions{MaxRecords: maxRecords, StrictLimit: strict}) {
		for at := a.First; at <= a.Last; at++ {
			if w.owner[at] != "" || w.done[at] || w.isGap[at] || w.archiving[at] {
				t.Fatalf("offset %d was acquired by %s: owner %q, complete %v, gap %v", at, member, w.owner[at], w.done[at], w.isGap[at])
			}
			w.owner[at], w.lockDeadline[at] = member, w.now.Add(limits.LockDuration)
			w.deliveries[at]++
			if w.deliveries[at] != a.Deliveries || a.Deliveries > limits.MaxDeliveries {
				t.Fatalf("offset %d: delivery %d was reported as %d", at, w.deliveries[at], a.Deliveries)
			}
			total++
		}
	}
	if strict && total > maxRecords {
		t.Fatalf("%d records instead of %d", total, maxRecords)
	}
	for at := w.p.Start(); at < w.p.End(); at++ {
		w.done[at] = w.done[at] || w.isGap[at]
	}
}

func (w *model) acknowledge(t *rapid.T, member string) {
	first := max(w.p.Start()+rapid.Int64Range(-2, 20).Draw(t, "first"), 0)
	n := rapid.Int64Range(1, 6).Draw(t, "n")
	a := Ack{Range: Range{first, first + n - 1}}
	for range rapid.SampledFrom([]int64{1, n}).Draw(t, "types") {
		a.Types = append(a.Types, rapid.SampledFrom([]AckType{AckAccept, AckRelease, AckReject, AckRenew, AckGap}).Draw(t, "type"))
	}
	allowed := a.Last < w.p.End() || a.Last < w.p.Start()
	for at := max(first, w.p.Start()); at <= a.Last; at++ {
		allowed = allowed && w.owner[at] == member && w.planned[at] == nil
	}
	plan, refused := w.p.Acknowledge(w.now, member, []Ack{a})
	if allowed != (refused == nil) {
		t.Fatalf("%+v by %s: %v", a, member, refused)
	}
	if !allowed {
		return
	}
	if plan != nil {
		w.plans, w.plannedStates[plan] = append(w.plans, plan), map[int64]int8{}
	}
	for i := range n {
		at, kind := first+i, a.Types[min(int(i), len(a.Types)-1)]
		switch {
		case at < w.p.Start():
		case kind == AckRenew:
			w.lockDeadline[at] = w.now.Add(limits.LockDuration)
		case kind == AckRelease && w.deliveries[at] < limits.MaxDeliveries:
			w.planned[at], w.plannedStates[plan][at] = plan, record.ShareAvailable
		case kind == AckAccept:
			w.planned[at], w.plannedStates[plan][at] = plan, record.ShareAcknowledged
		case kind == AckGap:
			w.planned[at], w.plannedStates[plan][at] = plan, record.ShareArchived
		default:
			w.planned[at], w.plannedStates[plan][at] = plan, w.givenUpState
		}
	}
	w.checkPlan(t, plan)
}

// expectRelease checks that a plan releases exactly the locked offsets for which released returns true.
func (w *model) expectRelease(t *rapid.T, plan *Plan, released func(int64) bool) {
	next := map[int64]int8{}
	for at := range w.owner {
		if at < w.p.Start() || w.owner[at] == "" || w.planned[at] != nil || !released(at) {
			continue
		}
		if next[at] = record.ShareAvailable; w.deliveries[at] >= limits.MaxDeliveries {
			next[at] = w.givenUpState
		}
	}
	w.expectPlan(t, plan, next)
}

// archiveDeadLetter archives the records of a dead letter, except those that retention has deleted.
func (w *model) archiveDeadLetter(t *rapid.T, i int) {
	l, next := w.deadLetters[i], map[int64]int8{}
	w.deadLetters = append(w.deadLetters[:i:i], w.deadLetters[i+1:]...)
	for at := max(l.First, w.p.Start()); at <= l.Last; at++ {
		next[at] = record.ShareArchived
	}
	w.expectPlan(t, w.p.ArchiveDeadLetters([]DeadLetter{l}), next)
}

func (w *model) expectPlan(t *rapid.T, plan *Plan, next map[int64]int8) {
	if (plan == nil) != (len(next) == 0) {
		t.Fatalf("plan %+v, expected %v", plan, next)
	}
	if plan == nil {
		return
	}
	w.plans, w.plannedStates[plan] = append(w.plans, plan), next
	for at := range next {
		w.planned[at] = plan
	}
	w.checkPlan(t, plan)
}

func (w *model) checkPlan(t *rapid.T, plan *Plan) {
	if plan == nil {
		return
	}
	got := map[int64]int8{}
	for _, b := range plan.Batches {
		for at := b.First; at <= b.Last; at++ {
			got[at] = b.State
			if w.deliveries[at] != b.DeliveryCount {
				t.Fatalf("offset %d was delivered %d times, but the plan stores %d", at, w.deliveries[at], b.DeliveryCount)
			}
		}
	}
	if !maps.Equal(got, w.plannedStates[plan]) {
		t.Fatalf("plan %v, expected %v", got, w.plannedStates[plan])
	}
}

func (w *model) finishPlan(i int, commit bool) {
	plan := w.plans[i]
	w.plans = append(w.plans[:i:i], w.plans[i+1:]...)
	for at, state := range w.plannedStates[plan] {
		delete(w.planned, at)
		if commit {
			delete(w.owner, at)
			w.archiving[at] = state == record.ShareArchiving
			w.done[at] = w.done[at] || state != record.ShareAvailable && !w.archiving[at]
		} else if w.archiving[at] {
			w.deadLetters = append(w.deadLetters, DeadLetter{Range: Range{at, at}}) // Its archiving is tried again.
		}
	}
	if delete(w.plannedStates, plan); commit {
		w.deadLetters = append(w.deadLetters, plan.DeadLetters...)
		w.p.Commit(plan)
	} else {
		w.p.Fail(plan)
	}
}

func (w *model) check(t *rapid.T) {
	at := w.p.Start()
	for _, r := range w.p.runs {
		if r.First != at || r.Last < r.First {
			t.Fatalf("the runs have a hole before %+v", r)
		}
		for ; at <= r.Last; at++ {
			want := record.ShareAvailable
			switch {
			case w.done[at]:
				want = record.ShareArchived
			case w.archiving[at]:
				want = record.ShareArchiving
			case w.owner[at] != "":
				want = record.ShareAcquired
			}
			if isTerminal(r.state) != (want == record.ShareArchived) || !isTerminal(r.state) && r.state != want {
				t.Fatalf("offset %d has state %d, want %d", at, r.state, want)
			}
		}
	}
	if at != w.p.End() || w.p.End()-w.p.Start() > limits.MaxInFlight+120 { // Gaps and one batch may exceed the limit.
		t.Fatalf("[%d, %d) is in flight, and the runs end at %d", w.p.Start(), w.p.End(), at)
	}
}

// consumeRest lets one member consume the rest of the log, and checks that no record stays in flight.
func (w *model) consumeRest(t *rapid.T) {
	for range 200 {
		for len(w.plans) > 0 {
			w.finishPlan(0, true)
		}
		w.now = w.now.Add(31 * time.Second)
		w.expectRelease(t, w.p.ExpireLocks(w.now), func(int64) bool { return true })
		for len(w.plans) > 0 {
			w.finishPlan(0, true)
		}
		for len(w.deadLetters) > 0 {
			w.archiveDeadLetter(t, 0)
		}
		for len(w.plans) > 0 {
			w.finishPlan(0, true)
		}
		w.fetch(t, "Z", 50, false)
		for at := w.p.Start(); at < w.p.End(); at++ {
			if w.owner[at] == "Z" {
				w.done[at] = true
				delete(w.owner, at)
				plan, refused := w.p.Acknowledge(w.now, "Z", []Ack{ack(at, at, AckAccept)})
				if refused != nil {
					t.Fatal(refused)
				}
				w.p.Commit(plan)
			}
		}
		w.check(t)
	}
	if last := w.log[len(w.log)-1].Last; w.p.Start() <= last {
		t.Fatalf("the start offset is stuck at %d, and the log ends at %d", w.p.Start(), last)
	}
}

// With a dead-letter topic, a rejected or undeliverable record holds back the start until its dead letter is
// written, also under the next leader. A gap needs no dead letter.
func TestDeadLetters(t *testing.T) {
	now := time.UnixMilli(1e12)
	l := Limits{LockDuration: time.Second, MaxDeliveries: 2, MaxInFlight: 100, HasDeadLetterTopic: true}
	p := New(0, l)
	wantText(t, p.Acquire(now, "A", logRead(0, Range{0, 5}), FetchOptions{MaxRecords: 500}), "[{{0 5} 1}]")
	plan, _ := p.Acknowledge(now, "A", []Ack{ack(0, 1, AckReject), ack(2, 2, AckGap), ack(3, 3, AckAccept), ack(4, 5, AckRelease)})
	wantText(t, *plan, "{1 0 [{0 1 3 1 []} {2 2 4 1 []} {3 3 2 1 []} {4 5 0 1 []}] 2 [{{0 1} 1 true}]}")
	p.Commit(plan)
	wantText(t, p.Acquire(now, "A", logRead(4, Range{0, 5}), FetchOptions{MaxRecords: 500, StrictLimit: true}), "[{{4 5} 2}]")
	plan = p.ExpireLocks(now.Add(time.Second))
	wantText(t, *plan, "{2 0 [{4 5 3 2 []}] 2 [{{4 5} 2 false}]}")
	p.Commit(plan)
	_, refused := p.Acknowledge(now, "A", []Ack{ack(0, 0, AckAccept)})
	wantText(t, refused.Code, "INVALID_RECORD_STATE")
	wantText(t, p.Start(), "0")
	next := Load(0, []record.ShareBatch{
		{First: 0, Last: 1, State: record.ShareArchiving, DeliveryCount: 1},
		{First: 2, Last: 3, State: record.ShareArchived, DeliveryCount: 1},
		{First: 4, Last: 5, State: record.ShareArchiving, DeliveryCount: 2},
	}, l)
	for _, p := range []*Partition{p, next} {
		wantText(t, p.PendingDeadLetters(), "[{{0 1} 1 true} {{4 5} 2 false}]")
		plan = p.ArchiveDeadLetters([]DeadLetter{{Range: Range{0, 1}}})
		wantText(t, plan.Batches, "[{0 1 4 1 []}]")
		p.Fail(plan)
		wantText(t, p.Start(), "0")
		p.Commit(p.ArchiveDeadLetters([]DeadLetter{{Range: Range{0, 1}}}))
		wantText(t, p.Start(), "4")
		p.AdvanceLogStart(6)
		if plan := p.ArchiveDeadLetters([]DeadLetter{{Range: Range{4, 5}}}); plan != nil {
			t.Fatalf("got a plan to archive deleted records: %+v", plan)
		}
	}
}

// A fetch's batch size divides new records into ranges, at the boundaries of the log's batches.
func TestBatchSize(t *testing.T) {
	f := logRead(0, Range{0, 0}, Range{1, 2}, Range{3, 9}, Range{10, 10}, Range{11, 11})
	for want, d := range map[string]FetchOptions{
		"[{{0 0} 1} {{1 2} 1} {{3 9} 1}]":   {MaxRecords: 5, BatchSize: 1},
		"[{{0 2} 1} {{3 9} 1} {{10 11} 1}]": {MaxRecords: 50, BatchSize: 3},
		"[{{0 4} 1}]":                       {MaxRecords: 5, BatchSize: 1, StrictLimit: true},
	} {
		wantText(t, New(0, limits).Acquire(time.UnixMilli(0), "A", f, d), want)
	}
}

func TestAcknowledgementOfADeletedRecordStoresTheStart(t *testing.T) {
	now := time.UnixMilli(1e12)
	p := New(4, Limits{LockDuration: time.Second, MaxDeliveries: 5, MaxInFlight: 100})
	p.Acquire(now, "A", logRead(4, Range{4, 4}), FetchOptions{MaxRecords: 1})
	p.AdvanceLogStart(5)
	for _, finish := range []func(*Plan){p.Fail, p.Commit} {
		plan, refusal := p.Acknowledge(now, "A", []Ack{ack(4, 4, AckAccept)})
		if refusal != nil || plan == nil || plan.Start != 5 {
			t.Fatalf("got %+v, %v; want a plan that stores the start 5", plan, refusal)
		}
		finish(plan)
	}
	if plan, _ := p.Acknowledge(now, "A", []Ack{ack(4, 4, AckAccept)}); plan != nil {
		t.Errorf("the start is stored again: %+v", plan)
	}
}

func TestAcknowledgementBeforeAnUnstoredStartStoresIt(t *testing.T) {
	now := time.UnixMilli(1e12)
	for name, moveStart := range map[string]func(*Partition){
		"compacted": func(p *Partition) { p.Acquire(now, "B", logRead(3, Range{5, 5}), FetchOptions{MaxRecords: 1}) },
		"emptied batch": func(p *Partition) {
			p.Acquire(now, "B", LogRead{3, []Batch{{Range{3, 4}, true}}}, FetchOptions{MaxRecords: 1})
		},
		"compacted after a record in flight": func(p *Partition) {
			p.Acquire(now, "B", logRead(3, Range{3, 3}, Range{5, 5}), FetchOptions{MaxRecords: 2})
			plan, _ := p.Acknowledge(now, "B", []Ack{ack(3, 3, AckAccept)})
			p.Commit(plan)
		},
		"chosen by the leader": func(p *Partition) {
			*p = *Load(5, nil, limits)
			p.MarkStartUnstored()
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := New(3, limits)
			p.Acquire(now, "A", logRead(3, Range{3, 4}), FetchOptions{MaxRecords: 2})
			p.Commit(p.ExpireLocks(now.Add(limits.LockDuration)))
			moveStart(p)
			late := []Ack{ack(0, 0, AckAccept), ack(4, 4, AckAccept)}
			for _, finish := range []func(*Plan){p.Fail, p.Commit} {
				plan, refusal := p.Acknowledge(now, "A", late)
				if refusal != nil || plan == nil || plan.Start != 5 {
					t.Fatalf("got %+v, %v; want a plan that stores the start 5", plan, refusal)
				}
				finish(plan)
			}
			if plan, _ := p.Acknowledge(now, "A", late); plan != nil {
				t.Errorf("the start is stored again: %+v", plan)
			}
		})
	}
}

func TestFullWindowPassesRecordsThatAreGone(t *testing.T) {
	now := time.UnixMilli(1e12)
	windows := map[string]func() *Partition{
		"released": func() *Partition {
			p := New(0, limits)
			p.Acquire(now, "A", logRead(0, Range{0, 39}), FetchOptions{MaxRecords: 40})
			p.Commit(p.ReleaseMember("A"))
			return p
		},
		"one slow record": func() *Partition {
			p := New(0, limits)
			p.Acquire(now, "A", logRead(0, Range{0, 39}), FetchOptions{MaxRecords: 40})
			plan, _ := p.Acknowledge(now, "A", []Ack{ack(1, 39, AckAccept)})
			p.Commit(plan)
			p.Commit(p.ReleaseMember("A"))
			return p
		},
		"loaded": func() *Partition {
			return Load(0, []record.ShareBatch{{First: 39, Last: 39, State: record.ShareAcknowledged, DeliveryCount: 1}}, limits)
		},
	}
	for window, fill := range windows {
		for log, batches := range map[string][]Batch{
			"compacted":               nil,
			"aborted":                 {{Range{0, 19}, true}, {Range{20, 98}, true}, {Range{99, 99}, true}},
			"compacted up to markers": {{Range{60, 60}, true}, {Range{99, 99}, true}},
		} {
			t.Run(window+"/"+log, func(t *testing.T) {
				p, all := fill(), append(batches, Batch{Range: Range{100, 104}})
				var got []Acquired
				for range 2 { // The first fetch only makes room.
					from, _ := p.NextFetchOffset()
					rest := slices.DeleteFunc(slices.Clone(all), func(b Batch) bool { return b.Last < from })
					got = append(got, p.Acquire(now, "B", LogRead{from, rest}, FetchOptions{MaxRecords: 10})...)
				}
				wantText(t, got, "[{{100 104} 1}]")
			})
		}
	}
}

// The cleaner leaves an empty batch where it removes the last records of the log.
func TestFullWindowPassesAGapAtTheLogEnd(t *testing.T) {
	now := time.UnixMilli(1e12)
	p := New(0, limits)
	p.Acquire(now, "A", logRead(0, Range{0, 39}), FetchOptions{MaxRecords: 40})
	p.Commit(p.ReleaseMember("A"))
	wantText(t, p.Acquire(now, "B", LogRead{0, []Batch{{Range{90, 99}, true}}}, FetchOptions{MaxRecords: 10}), "[]")
	wantText(t, fmt.Sprint(p.NextFetchOffset()), "90 true")
	wantText(t, p.Acquire(now, "B", LogRead{90, []Batch{{Range{90, 99}, true}}}, FetchOptions{MaxRecords: 10}), "[]")
	wantText(t, p.Start(), "100")
}

func TestAheadOf(t *testing.T) {
	p := New(5, limits)
	wantText(t, []bool{p.IsAheadOfLog(4), p.IsAheadOfLog(5)}, "[true false]")
	p = Load(5, []record.ShareBatch{{First: 7, Last: 8, State: record.ShareAcknowledged, DeliveryCount: 1}}, limits)
	wantText(t, []bool{p.IsAheadOfLog(8), p.IsAheadOfLog(9)}, "[true false]")
}
