// Package clientquota enforces the quotas of clients on a broker: bytes produced and fetched (KIP-13),
// request time (KIP-124) and new connections (KIP-612). The arithmetic is that of core/quota.
package clientquota

import (
	"log/slog"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/quota"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// Manager measures what clients use and computes their throttle times. It implements wire.Quotas. If the
// cluster has no quota, a request costs one atomic load. Call Init first.
type Manager struct {
	limits atomic.Pointer[quota.Limits] // nil when there are none
	now    func() time.Time
	meters [quota.Connections + 1]meter // by quota.Kind; only the controller measures quota.Mutation
}

// Init prepares a Manager that measures rates over the window w, and tracks at most maxClients clients for
// each kind of quota.
func (q *Manager) Init(w quota.Window, maxClients int, now func() time.Time, log *slog.Logger) {
	q.now = now
	for kind := range q.meters {
		m := &q.meters[kind]
		m.window, m.slots.Max, m.log = w.Normalized(), maxClients, log.With("quota", quota.Keys[kind])
	}
	// As in Apache Kafka, the throttle time of these two kinds is at most quota.window.size.seconds.
	q.meters[quota.Request].maxDelay = w.SampleLength
	q.meters[quota.Connections].maxDelay = w.SampleLength
}

// ApplyImage takes over the quotas of an image, if d says that they changed.
func (q *Manager) ApplyImage(img *meta.Image, d *meta.Delta) {
	if !d.Snapshot && !d.Quotas {
		return
	}
	limits := img.QuotaLimits()
	if limits.IsEmpty() {
		limits = nil
	}
	q.limits.Store(limits)
}

// ForgotClientsLately reports whether a full table has evicted an active client in the last minutes.
func (q *Manager) ForgotClientsLately() bool {
	for kind := range q.meters {
		if q.meters[kind].forgotLately(q.now()) {
			return true
		}
	}
	return false
}

// charge counts n bytes, or n units of request time, against the quota of r's client. It returns the throttle
// time.
func (q *Manager) charge(kind quota.Kind, r *wire.Request, n float64) time.Duration {
	limit, account, ok := q.limits.Load().Find(kind, r.Conn.QuotaUser(), r.ClientID)
	if !ok {
		return 0
	}
	return q.meters[kind].record(account, n, limit, q.now())
}

// MaxFetchBytes returns how much a client's quota lets it fetch in (quota.window.num - 1) times
// quota.window.size.seconds, or false if it has no quota. Only a single batch makes a reply larger.
func (q *Manager) MaxFetchBytes(r *wire.Request) (int, bool) {
	l := q.limits.Load()
	if !l.HasKind(quota.Fetch) {
		return 0, false
	}
	limit, _, ok := l.Find(quota.Fetch, r.Conn.QuotaUser(), r.ClientID)
	if !ok {
		return 0, false
	}
	w := q.meters[quota.Fetch].window
	n := limit * float64(w.Samples-1) * w.SampleLength.Seconds()
	return int(min(n, 1<<31-1)), true
}

// HasRequestQuota reports whether any request_percentage quota is set.
func (q *Manager) HasRequestQuota() bool { return q.limits.Load().HasKind(quota.Request) }

// isInterBroker reports whether r is one of the requests that brokers send for transactions and share groups,
// to which the request quota does not apply. AlterPartition reaches a broker in ZooKeeper mode.
// AddPartitionsToTxn is such a request since version 4 (KIP-890).
func isInterBroker(r *wire.Request) bool {
	key := kmsg.Key(r.Key)
	isForTransactions := key == kmsg.WriteTxnMarkers || (key == kmsg.AddPartitionsToTxn && r.Version >= 4)
	isForShareState := key >= kmsg.InitializeShareGroupState && key <= kmsg.ReadShareGroupStateSummary
	return isForTransactions || isForShareState || key == kmsg.AlterPartition
}

// RecordRequestTime charges the time spent on a request to the client's request_percentage quota, and returns
// the throttle time. One second of one thread counts as 100.
func (q *Manager) RecordRequestTime(r *wire.Request, busy time.Duration) time.Duration {
	if isInterBroker(r) || !q.HasRequestQuota() {
		return 0
	}
	return q.charge(quota.Request, r, busy.Seconds()*100)
}

// RecordConnection charges a new connection to its address, and returns the throttle time. A throttled
// connection is not counted.
func (q *Manager) RecordConnection(from netip.Addr) time.Duration {
	l := q.limits.Load()
	if !l.HasKind(quota.Connections) {
		return 0
	}
	ip := from.String()
	limit, ok := l.ConnectionRate(ip)
	if !ok {
		return 0
	}
	m := &q.meters[quota.Connections]
	account, now := quota.Account{Client: ip}, q.now()
	d := m.record(account, 1, limit, now)
	if d > 0 {
		m.unrecord(account, 1, now)
	}
	return d
}

// ThrottleProduce charges a Produce request to the client's byte rate quota and request time quota. It mutes
// the connection for the longer of the two throttle times, and returns that time.
func (q *Manager) ThrottleProduce(r *wire.Request, acks int16) time.Duration {
	l := q.limits.Load()
	if l == nil {
		return 0
	}
	var d time.Duration
	if l.HasKind(quota.Produce) {
		d = q.charge(quota.Produce, r, float64(r.Size))
	}
	if acks != 0 {
		d = max(d, q.RecordRequestTime(r, r.BusyTime()))
	}
	r.Mute(d)
	return d
}

// ThrottleFetch charges a Fetch reply of about n bytes to the client's fetch quota and request time quota. It
// mutes the connection for the longer of the two throttle times, and returns that time. If withhold is set,
// the client must get an empty reply, and the bytes are not charged.
func (q *Manager) ThrottleFetch(r *wire.Request, n int) (d time.Duration, withhold bool) {
	since := r.Conn.FetchWithheldSince
	r.Conn.FetchWithheldSince = time.Time{}
	l := q.limits.Load()
	if l == nil {
		return 0, false
	}
	m, now := &q.meters[quota.Fetch], q.now()
	if since.IsZero() {
		since = now
	}
	d = q.RecordRequestTime(r, r.BusyTime())
	// An empty reply takes request time too, so that quota may stay exceeded however long the client waits.
	withhold = d > 0 && !m.window.IsOverdue(since, now)
	if limit, account, ok := l.Find(quota.Fetch, r.Conn.QuotaUser(), r.ClientID); ok && !withhold {
		wait := m.admitFetch(account, float64(n), limit, since, now)
		d, withhold = max(d, wait), wait > 0
	}
	if withhold {
		r.Conn.FetchWithheldSince = since
	}
	r.Mute(d)
	return d, withhold
}

// ThrottleShareFetch is like ThrottleFetch for a ShareFetch reply of n bytes, which is never withheld.
func (q *Manager) ThrottleShareFetch(r *wire.Request, n int) time.Duration {
	l := q.limits.Load()
	if l == nil {
		return 0
	}
	d := q.RecordRequestTime(r, r.BusyTime())
	if l.HasKind(quota.Fetch) {
		d = max(d, q.charge(quota.Fetch, r, float64(n)))
	}
	r.Mute(d)
	return d
}
