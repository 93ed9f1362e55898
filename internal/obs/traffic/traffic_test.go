package traffic

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kalda/kalda/internal/format/kerr"
)

func advance(l *Ledger, intervals int) {
	for range intervals {
		l.Advance(time.Now())
	}
}

func TestRates_FollowASteadyLoad(t *testing.T) {
	var l Ledger
	var w Window
	now := time.Now()
	for i := range 3 * windowIntervals {
		l.Advance(now)
		now = now.Add(3 * time.Second) // A busy machine's intervals are longer.
		l.Count(&w, Counts{Records: 30, BytesIn: 300, BytesOut: 600})
		if got := l.Rates(&w, l.Seconds(now)); got != (Rates{10, 100, 200}) {
			t.Fatalf("interval %d: %+v", i, got)
		}
	}
	advance(&l, windowIntervals)
	if got := l.Rates(&w, 1); got != (Rates{}) {
		t.Errorf("after a pause: %+v", got)
	}
}

func TestClients_AddUpConnections(t *testing.T) {
	var l Ledger
	alice := Identity{"alice", "app", "h"}
	var meters []*Meter
	for range 3 {
		m := l.Open(Identity{NotLoggedIn, "app", "h"})
		m.Count(Counts{Requests: 2, BytesIn: 10, BytesOut: 20})
		m.Identify(alice, "lib 1")
		meters = append(meters, m)
	}
	meters[0].Throttled(time.Minute)
	meters[1].Refused(kerr.MessageTooLarge)
	meters[1].Close()
	meters[2].Exclude()
	meters[2].Close()
	expect := func(user string, want ...Client) {
		t.Helper()
		if diff := cmp.Diff(append([]Client{}, want...), l.Clients(user, 2)); diff != "" {
			t.Error(diff)
		}
	}
	software := []string{"lib 1"}
	expect("", Client{alice, software, 1, 2, 10, 20, 0.5, []string{"MESSAGE_TOO_LARGE"}, 60_000, false})
	expect("bob")
	advance(&l, 2*windowIntervals)
	expect("alice", Client{alice, software, 1, 0, 0, 0, 0, []string{}, 60_000, false})
	advance(&l, int(time.Minute/Interval))
	expect("alice", Client{alice, software, 1, 0, 0, 0, 0, []string{}, 0, false})
	meters[0].Close()
	expect("")
}

func heapBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestLedger_MemoryIsBoundedWith100000ClientIDs(t *testing.T) {
	const clients = 100_000
	padding := strings.Repeat("x", 500)
	var l Ledger
	before := heapBytes()
	reused := l.Open(Identity{})
	for i := range clients {
		id := fmt.Sprint(i, padding)
		reused.Identify(Identity{"loop", id, "h"}, id)
		reused.Count(Counts{Requests: 1})
		brief := l.Open(Identity{id, id, "h"})
		brief.Count(Counts{Requests: 1})
		brief.Close()
	}
	grown := heapBytes() - before
	t.Logf("the heap grew by %d KiB", grown>>10)
	if grown > 4<<20 {
		t.Errorf("the heap grew by %d bytes", grown)
	}

	l.Open(Identity{"late", "noisy", "h"}).Count(Counts{BytesIn: 1})
	requests, total := map[Identity]float64{}, 0.0
	report := Report{Clients: l.Clients("", 1)}
	for _, c := range report.Clients {
		requests[c.Identity] = c.Requests
		total += c.Requests
	}
	if looped := requests[Identity{"loop", Others, "h"}]; total != 2*clients || looped < clients-maxDeparted {
		t.Errorf("%v requests are counted, and %v for the user who invents ids", total, looped)
	}
	report.Sort("bytes")
	if got := report.Clients[0]; got.ClientID != "noisy" {
		t.Errorf("a full ledger hides a new client behind %+v", got)
	}
	advance(&l, windowIntervals)
	if len(l.departed) > 0 {
		t.Errorf("%d clients are still remembered", len(l.departed))
	}
}

func TestReport_KeepsTheLargestFigures(t *testing.T) {
	r := Report{Clients: make([]Client, MaxRows), Topics: []Topic{{"t", Rates{1, 2, 3}}}}
	r.Clients = append(r.Clients, Client{User: "failing", Errors: 1})
	r.Sort("errors")
	r.Truncate()
	both := Merge(r, r)
	both.Sort("errors")
	if len(r.Clients) != MaxRows || !both.Truncated || both.Clients[0].Errors != 2 || both.Topics[0].BytesOut != 6 {
		t.Errorf("Merge() = %+v of reports with %d clients; want Truncated, 2 errors for the first client, 6 bytes out, and %d clients",
			both, len(r.Clients), MaxRows)
	}
}

// BenchmarkSmallWrite does all the accounting of one Produce request.
func BenchmarkSmallWrite(b *testing.B) {
	var l Ledger
	var w Window
	m := l.Open(Identity{})
	for b.Loop() {
		m.Count(Counts{Requests: 1, BytesIn: 200})
		l.Count(&w, Counts{Records: 1, BytesIn: 170})
		m.Count(Counts{BytesOut: 50})
	}
}

func TestClients_ShowALoginOnlyIfItFails(t *testing.T) {
	var l Ledger
	begin := func(clientID string) *Meter {
		m := l.Open(Identity{NotLoggedIn, clientID, "h"})
		m.Count(Counts{Requests: 1})
		return m
	}
	begin("in progress")
	begin("abandoned").Close()
	failed := begin("failed")
	failed.Refused(kerr.SaslAuthenticationFailed)
	failed.Close()
	if got := l.Clients("", 1); len(got) != 1 || got[0].ClientID != "failed" {
		t.Errorf("got %+v", got)
	}
}

func TestClaimsToBeNode(t *testing.T) {
	for _, c := range []struct {
		clientID string
		software []string
		want     bool
	}{
		{"kalda-health", []string{"kalda peer"}, true},
		{"kalda-console", nil, true},
		{"kalda-produce", []string{"kalda 4.4.0"}, false},
		{"broker-1-txn-verifier", nil, true},
		{"shop", nil, false},
		{"broker-gateway", nil, false},
		{"controller", nil, false},
		{"kalda-demo", nil, false},
	} {
		client := Client{ClientID: c.clientID, Software: c.software}
		if got := client.ClaimsToBeNode(); got != c.want {
			t.Errorf("ClaimsToBeNode() of %s with %v = %v, want %v", c.clientID, c.software, got, c.want)
		}
	}
}

func TestRemoveQuietNodes(t *testing.T) {
	r := Report{Clients: []Client{
		{IsNode: true, Requests: 2, BytesOut: 4000},
		{},
		{IsNode: true, Requests: 500},
		{IsNode: true, BytesIn: 1 << 20},
		{IsNode: true, ThrottleMs: 10},
		{IsNode: true, Errors: 5},
	}}
	if removed := r.RemoveQuietNodes(); removed != 1 || r.Clients[0].IsNode {
		t.Errorf("RemoveQuietNodes() = %d and leaves %+v, want only the first removed", removed, r.Clients)
	}
}
