package health

import (
	"maps"
	"slices"
	"strings"
	"time"
)

const (
	// oldClientMemory is how long a client stays listed after its last old request. It covers a daily job.
	oldClientMemory = 25 * time.Hour
	// maxClientText bounds the bytes of each text that a client has chosen.
	maxClientText = 200
)

// OldVersionSupport says whether a node serves the request versions that Kafka 4.0 removed (KIP-896).
type OldVersionSupport string

// The kinds of support.
const (
	OldVersionsUntilUpgrade OldVersionSupport = "until-upgrade" // ZooKeeper mode, or metadata.version below 4.0
	OldVersionsKept         OldVersionSupport = "kept"          // by kalda.keep.old.request.versions
	OldVersionsRefused      OldVersionSupport = "refused"
)

// OldClients lists the clients that have recently sent old request versions to a node. It is part of a
// Report.
type OldClients struct {
	Support    OldVersionSupport
	Clients    []OldClient
	Incomplete bool `json:",omitempty"` // There were more than MaxListed.
}

// Client identifies a client across its connections. All fields but Address are untrusted text.
type Client struct {
	ID       string
	Software string `json:",omitempty"` // its name and version, if it has sent them
	User     string
	Address  string // without the port
}

// OldClient is a client with the old requests that it has sent.
type OldClient struct {
	Client
	Requests []string      // such as "Fetch v2"; sorted
	Idle     time.Duration // since the last of them
}

// OldClientTracker remembers up to MaxListed senders of old requests. The zero value is ready to use.
type OldClientTracker struct {
	clients   []trackedClient // the least recently seen first
	evictedAt time.Time
}

type trackedClient struct {
	Client
	requests []string
	seenAt   time.Time
}

// Observe records an old request. The caller takes request from a small, fixed set.
func (t *OldClientTracker) Observe(now time.Time, c Client, request string) {
	t.expire(now)
	c.ID, c.Software, c.User = clipClientText(c.ID), clipClientText(c.Software), clipClientText(c.User)
	requests := []string{request}
	if i := slices.IndexFunc(t.clients, func(known trackedClient) bool { return known.Client == c }); i >= 0 {
		requests = sortedUnion(requests, t.clients[i].requests)
		t.clients = slices.Delete(t.clients, i, i+1)
	}
	t.clients = append(t.clients, trackedClient{c, requests, now})
	if len(t.clients) > MaxListed {
		t.evict()
		t.evictedAt = now
	}
}

func (t *OldClientTracker) expire(now time.Time) {
	isExpired := func(c trackedClient) bool { return now.Sub(c.seenAt) > oldClientMemory }
	t.clients = slices.DeleteFunc(t.clients, isExpired)
}

// evict forgets the least recently seen client of the address that has the most. So an application that
// takes a new client id for each run does not hide those on other machines.
func (t *OldClientTracker) evict() {
	counts := map[string]int{}
	for _, c := range t.clients {
		counts[c.Address]++
	}
	most := slices.Max(slices.Collect(maps.Values(counts)))
	i := slices.IndexFunc(t.clients, func(c trackedClient) bool { return counts[c.Address] == most })
	t.clients = slices.Delete(t.clients, i, i+1)
}

// Report returns the clients, or nil if there are none.
func (t *OldClientTracker) Report(now time.Time, support OldVersionSupport) *OldClients {
	t.expire(now)
	if len(t.clients) == 0 {
		return nil
	}
	r := &OldClients{Support: support, Incomplete: now.Sub(t.evictedAt) <= oldClientMemory}
	for _, c := range t.clients {
		r.Clients = append(r.Clients, OldClient{c.Client, c.requests, now.Sub(c.seenAt)})
	}
	return r
}

// clipClientText returns a copy of the start of text, which does not keep the rest in memory.
func clipClientText(text string) string { return strings.Clone(text[:min(len(text), maxClientText)]) }

func sortedUnion(a, b []string) []string {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}
