package quota

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/record"
)

//go:fix inline
var t0 = time.UnixMilli(1_700_000_000_000)

func TestFindPrecedence(t *testing.T) {
	levels := []struct {
		parts []Part
		who   Account
	}{
		{[]Part{{ClientID, nil}}, Account{Client: "c"}},
		{[]Part{{ClientID, new("c")}}, Account{Client: "c"}},
		{[]Part{{User, nil}}, Account{User: "u"}},
		{[]Part{{User, nil}, {ClientID, nil}}, Account{"u", "c"}},
		{[]Part{{User, nil}, {ClientID, new("c")}}, Account{"u", "c"}},
		{[]Part{{User, new("u")}}, Account{User: "u"}},
		{[]Part{{User, new("u")}, {ClientID, nil}}, Account{"u", "c"}},
		{[]Part{{User, new("u")}, {ClientID, new("c")}}, Account{"u", "c"}},
	}
	var l Limits
	if _, _, ok := l.Find(Fetch, "u", "c"); ok {
		t.Fatal("a quota where none is set")
	}
	for i, level := range levels { // each overrules those before it
		if !l.Set(level.parts, "consumer_byte_rate", float64(i+1)) {
			t.Fatalf("level %d refused", i)
		}
		limit, account, ok := l.Find(Fetch, "u", "c")
		if !ok || limit != float64(i+1) || account != level.who {
			t.Errorf("level %d: %v %v %v", i, limit, account, ok)
		}
	}
	if limit, account, _ := l.Find(Fetch, "u", "other"); limit != 7 || account != (Account{"u", "other"}) {
		t.Errorf("another client of the user: %v %v", limit, account)
	}
	if limit, account, _ := l.Find(Fetch, "v", "c"); limit != 5 || account != (Account{"v", "c"}) {
		t.Errorf("the client with another user: %v %v", limit, account)
	}
	if _, _, ok := l.Find(Produce, "u", "c"); ok || l.HasKind(Produce) || !l.HasKind(Fetch) {
		t.Error("a quota of another kind")
	}
}

func TestSetRefusesInvalidQuotas(t *testing.T) {
	var l Limits
	for _, c := range []struct {
		parts []Part
		key   string
	}{
		{[]Part{{User, nil}}, "retention.ms"},
		{nil, "producer_byte_rate"},
		{[]Part{{IP, nil}}, "producer_byte_rate"},
		{[]Part{{User, nil}}, "connection_creation_rate"},
		{[]Part{{"group", nil}}, "producer_byte_rate"},
	} {
		if l.Set(c.parts, c.key, 1) {
			t.Errorf("%v %s accepted", c.parts, c.key)
		}
	}
	l.Set([]Part{{IP, nil}}, "connection_creation_rate", 5)
	l.Set([]Part{{IP, new("10.0.0.1")}}, "connection_creation_rate", 9)
	if v, ok := l.ConnectionRate("10.0.0.1"); !ok || v != 9 {
		t.Errorf("ip: %v %v", v, ok)
	}
	if v, ok := l.ConnectionRate("10.0.0.2"); !ok || v != 5 {
		t.Errorf("default ip: %v %v", v, ok)
	}
}

// The delay brings the rate down to the limit. 11 samples of 1 s count as at least 10 s.
func TestRecordDelays(t *testing.T) {
	m := NewMeter(Window{Samples: 11, SampleLength: time.Second}, 10)
	if d := m.Record(Account{}, 10_000, 1000, t0); d != 0 {
		t.Errorf("10 s worth at once: %v", d)
	}
	if d := m.Record(Account{}, 5000, 1000, t0); d != 5*time.Second {
		t.Errorf("half as much more: %v", d)
	}
	if d := m.Record(Account{}, 0, 1000, t0.Add(4*time.Second)); d != 5*time.Second {
		t.Errorf("after 4 s, which the window doesn't count yet: %v", d)
	}
	if d := m.Record(Account{}, 0, 1000, t0.Add(10500*time.Millisecond)); d != 4500*time.Millisecond {
		t.Errorf("after 10.5 s: %v", d)
	}
	if d := m.Record(Account{}, 0, 1000, t0.Add(11*time.Second)); d != 0 {
		t.Errorf("after the window: %v", d)
	}
}

func TestRecordBounds(t *testing.T) {
	w := Window{Samples: 11, SampleLength: time.Second}
	free := NewUsage(w, t0)
	if d := free.Record(w, 1, 0, t0); d.Milliseconds() != 1<<31-1 {
		t.Errorf("a limit of zero: %v", d)
	}
	free.Unrecord(w, 1, t0)
	if d := free.Record(w, 0, 1, t0); d != 0 {
		t.Errorf("taken back: %v", d)
	}
}

// In the long run, a client that observes its delays gets its limit and no more.
func TestRecordSettlesAtTheLimit(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	m := NewMeter(Window{Samples: 11, SampleLength: time.Second}, 10)
	const limit, seconds = 1000.0, 600
	now, sent := t0, 0.0
	for now.Sub(t0) < seconds*time.Second {
		n := float64(1 + r.IntN(4000))
		sent += n
		now = now.Add(m.Record(Account{"u", ""}, n, limit, now)).Add(time.Duration(r.IntN(5)) * time.Millisecond)
	}
	if rate := sent / now.Sub(t0).Seconds(); rate < limit*0.8 || rate > limit*1.2 {
		t.Errorf("%v a second with a limit of %v", rate, limit)
	}
}

// With NoInitialBurst, a client gets no credit for the time before it began, or while it was idle.
func TestNoInitialBurst(t *testing.T) {
	m := NewMeter(Window{Samples: 11, SampleLength: time.Second, NoInitialBurst: true}, 1)
	for _, begin := range []time.Time{t0, t0.Add(time.Hour)} {
		sum := 0.0
		for now := begin; now.Before(begin.Add(30 * time.Second)); {
			if rest := m.Record(Account{}, 0, 1000, now); rest > 0 {
				now = now.Add(rest)
				continue
			}
			m.Record(Account{}, 250, 1000, now)
			sum += 250
			if most := 1250 + 1000*now.Sub(begin).Seconds(); sum > most {
				t.Fatalf("%v after %s, want at most %v", sum, now.Sub(begin), most)
			}
			now = now.Add(time.Millisecond)
		}
		if sum < 25_000 {
			t.Errorf("only %v in 30 s", sum)
		}
	}
}

func TestAccountsAreBounded(t *testing.T) {
	m := NewMeter(Window{Samples: 11, SampleLength: time.Second}, 100)
	tokens := NewTokenBuckets(Window{Samples: 11, SampleLength: time.Second}, 100)
	now := t0
	for i := range 10_000 {
		m.Record(Account{Client: fmt.Sprint(i)}, 1, 1000, now)
		tokens.Take(Account{Client: fmt.Sprint(i)}, 1, 1000, true, now)
		now = now.Add(10 * time.Millisecond)
	}
	if len(m.accounts) > 100 || len(tokens.buckets) > 100 {
		t.Errorf("%d accounts, %d buckets", len(m.accounts), len(tokens.buckets))
	}
}

// An idle account is removed before a busy one.
func TestBusyAccountsAreKept(t *testing.T) {
	m := NewMeter(Window{Samples: 11, SampleLength: time.Second}, 2)
	m.Record(Account{Client: "busy"}, 1e6, 1000, t0)
	m.Record(Account{Client: "idle"}, 1, 1000, t0)
	now := t0.Add(12 * time.Second)
	m.Record(Account{Client: "busy"}, 1e6, 1000, now)
	m.Record(Account{Client: "new"}, 1, 1000, now)
	if m.accounts[Account{Client: "idle"}] != nil || m.accounts[Account{Client: "busy"}] == nil {
		t.Errorf("kept: %v", m.accounts)
	}
	if d := m.Record(Account{Client: "busy"}, 0, 1000, now); d == 0 {
		t.Error("the busy account is no longer throttled")
	}
}

func TestTokens(t *testing.T) {
	tokens := NewTokenBuckets(Window{Samples: 10, SampleLength: time.Second}, 10)
	take := func(n float64, strict bool, after time.Duration) (time.Duration, bool) {
		return tokens.Take(Account{User: "u"}, n, 2, strict, t0.Add(after))
	}
	if wait, ok := take(30, true, 0); !ok || wait != 5*time.Second { // 20 in the bucket
		t.Errorf("first: %v %v", wait, ok)
	}
	if wait, ok := take(1, true, time.Second); ok || wait != 4*time.Second {
		t.Errorf("overdrawn, strict: %v %v", wait, ok)
	}
	if wait, ok := take(2, false, time.Second); !ok || wait != 5*time.Second {
		t.Errorf("overdrawn, not strict: %v %v", wait, ok)
	}
	if wait, ok := take(1, true, 6*time.Second); !ok || wait != 500*time.Millisecond {
		t.Errorf("after the wait: %v %v", wait, ok)
	}
	if wait, ok := take(20, true, time.Hour); !ok || wait != 0 {
		t.Errorf("full again: %v %v", wait, ok)
	}
}

// Metadata records become limits, and unknown quotas are ignored.
func TestLimitsFromRecords(t *testing.T) {
	entity := func(kind string, name *string) []record.QuotaEntity {
		return []record.QuotaEntity{{Type: kind, Name: name}}
	}
	records := []*record.ClientQuota{
		{Entity: entity("user", new("u")), Name: "producer_byte_rate", Value: 7},
		{Entity: entity("ip", nil), Name: "connection_creation_rate", Value: 3},
		{Entity: entity("ip", new("10.0.0.1")), Name: "connection_creation_rate", Value: 5},
		{Entity: entity("user", nil), Name: "of_the_future", Value: 1},
		{Entity: entity("client-id", new("c")), Name: "consumer_byte_rate", Value: 1},
	}
	l := new(Limits)
	for _, r := range records {
		l.Apply(r)
	}
	none := l.Clone() // Changes of the clone must not show in l.
	for _, r := range records {
		none.Apply(&record.ClientQuota{Entity: r.Entity, Name: r.Name, Remove: true})
	}
	if !none.IsEmpty() || l.IsEmpty() {
		t.Errorf("IsEmpty() = %t after all removals, and %t before them", none.IsEmpty(), l.IsEmpty())
	}
	if limit, account, ok := l.Find(Produce, "u", "c"); !ok || limit != 7 || account != (Account{User: "u"}) {
		t.Errorf("Find(Produce, u, c) = %v, %+v, %t; want 7, the account of user u, true", limit, account, ok)
	}
	for ip, want := range map[string]float64{"10.0.0.1": 5, "10.0.0.2": 3} {
		if limit, ok := l.ConnectionRate(ip); !ok || limit != want {
			t.Errorf("%s: %v %t, want %v", ip, limit, ok, want)
		}
	}
	if _, ok := none.ConnectionRate("10.0.0.1"); ok || none.HasKind(Connections) || !l.HasKind(Connections) {
		t.Error("limits without records")
	}
}

func TestAFullTableChargesNoClientForOthersAndKeepsThrottledOnes(t *testing.T) {
	w := Window{Samples: 11, SampleLength: time.Second}
	m, tokens := NewMeter(w, 50), NewTokenBuckets(w, 50)
	greedy := Account{User: "greedy"}
	m.Record(greedy, 1e6, 1000, t0)
	tokens.Take(greedy, 1e6, 1000, true, t0)
	now := t0.Add(time.Second)
	for i := range 1000 {
		account := Account{Client: fmt.Sprint(i)}
		wait, _ := tokens.Take(account, 5000, 1000, true, now)
		if delay := m.Record(account, 5000, 1000, now); delay > 0 || wait > 0 {
			t.Fatalf("client %d is within its quota, and got the delays %v and %v", i, delay, wait)
		}
	}
	if _, ok := tokens.Take(greedy, 1, 1000, true, now); ok || m.Record(greedy, 0, 1000, now) == 0 {
		t.Error("other clients made the table forget a throttled one")
	}
}

func TestGrowth_AnEvictionLooksAtFewAccounts(t *testing.T) {
	for _, size := range []int{100, 1000} {
		slots, looks := Slots[int]{Max: size}, 0
		for i := range size + 1 {
			slots.Add(i, func(int) time.Time {
				looks++
				return t0
			})
		}
		if looks != evictionSamples {
			t.Errorf("an eviction among %d accounts looked at %d; want %d", size, looks, evictionSamples)
		}
	}
}

func TestGrowth_ChangingOneQuota(t *testing.T) {
	allocations := func(users int) float64 {
		l := new(Limits)
		for i := range users {
			l.Set([]Part{{User, new(fmt.Sprint(i))}}, "producer_byte_rate", 1)
		}
		return testing.AllocsPerRun(5, func() { l.Clone().Set([]Part{{User, new("7")}}, "producer_byte_rate", 2) })
	}
	if small, large := allocations(1000), allocations(10_000); large > 2*small {
		t.Errorf("a change allocates %v times among 1,000 quotas, and %v times among 10,000", small, large)
	}
}
