package traffic

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/obs"
)

// maxDeparted bounds the clients that are remembered after a connection has closed or changed its client id.
// Further ones are added up by user and host, so that a program that invents client ids still stands out.
// There are as many of those sums again, and then a single one for all the rest.
const maxDeparted = 1024

// Others takes the place of a name in a sum of several clients.
const Others = "(others)"

// Ledger holds the recent traffic of a broker's clients. The zero value is ready.
type Ledger struct {
	interval atomic.Int64 // the number of the current one

	mu       sync.Mutex // taken before a Meter's
	starts   [windowIntervals]time.Time
	open     map[*Meter]struct{}
	departed map[Identity]*account
}

// account is what is known of one connection, or of a client's closed connections.
type account struct {
	counts           ring
	software         string
	isNode           bool // A node has opened the connection, under the name of a console's user.
	lastError        kerr.Code
	throttle         time.Duration // the latest delay
	throttledThrough int64         // the last interval in which throttle is reported
}

// Advance begins an interval. The Ledger's owner calls it at its start, and then after each Interval.
func (l *Ledger) Advance(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	interval := l.interval.Add(1)
	l.starts[interval%windowIntervals] = now
	maps.DeleteFunc(l.departed, func(_ Identity, a *account) bool { return a.counts.sum(interval) == Counts{} })
}

// Seconds returns the time that the counts cover, which is at least a second.
func (l *Ledger) Seconds(now time.Time) float64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	covered := time.Second
	for _, start := range l.starts {
		if !start.IsZero() {
			covered = max(covered, now.Sub(start))
		}
	}
	return covered.Seconds()
}

// Clients returns the clients that are connected or were recently active. An empty user selects all.
func (l *Ledger) Clients(user string, seconds float64) []Client {
	sums, interval := clientSums{}, l.interval.Load()
	user = obs.Clip(user)
	add := func(who Identity, a *account, connections int) {
		isSelected := user == "" || who.User == user
		if isSelected && !isUnfinishedLogin(who, a.counts.sum(interval)) {
			c := a.describe(interval, seconds)
			c.Identity, c.Connections = who, connections
			sums.add(c)
		}
	}
	l.mu.Lock()
	for who, a := range l.departed {
		add(who, a, 0)
	}
	open := slices.Collect(maps.Keys(l.open))
	l.mu.Unlock()
	for _, m := range open { // There can be many, so new connections must not wait for this loop.
		m.mu.Lock()
		add(m.who, &m.account, 1)
		m.mu.Unlock()
	}
	return sums.list()
}

// isUnfinishedLogin reports whether a login has neither succeeded nor failed. Healthy clients leave those
// behind when they exit while they open a connection, so reports omit them.
func isUnfinishedLogin(who Identity, recent Counts) bool {
	return who.User == NotLoggedIn && recent.Errors == 0
}

func (a *account) describe(interval int64, seconds float64) Client {
	sum := a.counts.sum(interval)
	c := Client{
		Requests: float64(sum.Requests) / seconds, Errors: float64(sum.Errors) / seconds,
		BytesIn: float64(sum.BytesIn) / seconds, BytesOut: float64(sum.BytesOut) / seconds,
		IsNode: a.isNode,
	}
	if a.software != "" {
		c.Software = []string{a.software}
	}
	if sum.Errors > 0 {
		c.RecentErrors = []string{a.lastError.String()}
	}
	if interval <= a.throttledThrough {
		c.ThrottleMs = a.throttle.Milliseconds()
	}
	return c
}

// depart keeps the recent counts of a connection. The caller holds the locks of both l and m.
func (l *Ledger) depart(m *Meter) {
	recent := m.counts.sum(l.interval.Load())
	if recent == (Counts{}) || isUnfinishedLogin(m.who, recent) {
		return
	}
	who := m.who
	if l.departed[who] == nil && len(l.departed) >= maxDeparted {
		who.ClientID = Others
	}
	if l.departed[who] == nil && len(l.departed) >= 2*maxDeparted {
		who = Identity{Others, Others, Others}
	}
	if l.departed[who] == nil {
		l.departed[who] = new(account)
	}
	a := l.departed[who]
	a.counts.merge(&m.counts)
	a.software = cmp.Or(m.software, a.software)
	a.isNode = a.isNode || m.isNode
	if recent.Errors > 0 {
		a.lastError = m.lastError
	}
	if m.throttledThrough > a.throttledThrough {
		a.throttle, a.throttledThrough = m.throttle, m.throttledThrough
	}
}

// Meter counts the traffic of one connection. It is safe for concurrent use, and a nil Meter does nothing.
type Meter struct {
	ledger *Ledger

	mu  sync.Mutex
	who Identity
	account
}

// Open returns the Meter of a new connection.
func (l *Ledger) Open(who Identity) *Meter {
	m := &Meter{ledger: l, who: who.clipped()}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open == nil {
		l.open, l.departed = map[*Meter]struct{}{}, map[Identity]*account{}
	}
	l.open[m] = struct{}{}
	return m
}

// Identify updates who uses the connection. The counts so far stay with the connection when it logs in, and
// with the old client id when that changes.
func (m *Meter) Identify(who Identity, software string) {
	who = who.clipped()
	m.whileOpen(func() {
		if who.ClientID != m.who.ClientID {
			m.ledger.depart(m)
			m.account = account{}
		}
		m.who, m.software = who, obs.Clip(software)
	})
}

// MarkAsNode sets Client.IsNode for a connection that a node has opened under the name of a console's user.
func (m *Meter) MarkAsNode() {
	m.whileOpen(func() { m.isNode = true })
}

// Close ends the connection. Its counts are reported until they are too old.
func (m *Meter) Close() {
	m.whileOpen(func() {
		m.ledger.depart(m)
		delete(m.ledger.open, m)
	})
}

// Exclude leaves the connection out of all reports.
func (m *Meter) Exclude() {
	m.whileOpen(func() { delete(m.ledger.open, m) })
}

// whileOpen calls change with both locks held, unless the Meter is closed or excluded.
func (m *Meter) whileOpen(change func()) {
	if m == nil {
		return
	}
	m.ledger.mu.Lock()
	defer m.ledger.mu.Unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, open := m.ledger.open[m]; open {
		change()
	}
}

// Count adds requests or replies.
func (m *Meter) Count(c Counts) {
	if m == nil {
		return
	}
	m.mu.Lock()
	m.counts.add(m.ledger.interval.Load(), c)
	m.mu.Unlock()
}

// Refused counts an error.
func (m *Meter) Refused(code kerr.Code) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.counts.add(m.ledger.interval.Load(), Counts{Errors: 1})
	m.lastError = code
}

// Throttled notes a quota's delay. The client is silent meanwhile, so the note ages from the delay's end.
func (m *Meter) Throttled(delay time.Duration) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.throttle = max(delay, time.Millisecond)
	m.throttledThrough = m.ledger.interval.Load() + int64(delay/Interval) + windowIntervals
}
