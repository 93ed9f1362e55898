package clientquota

import (
	"log/slog"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/core/quota"
)

// warningInterval is the least time between two warnings about a full table.
const warningInterval = 10 * time.Minute

// meter measures the usage of one kind of quota, and is safe for concurrent use. Only an account's first
// request takes a lock that other accounts share.
type meter struct {
	window   quota.Window
	maxDelay time.Duration // zero if the delays have no cap
	log      *slog.Logger

	accounts sync.Map // from quota.Account to *account; changed only under mu

	mu          sync.Mutex // taken before an account's lock
	slots       quota.Slots[*account]
	nextWarning time.Time
}

type account struct {
	key quota.Account

	mu    sync.Mutex
	usage *quota.Usage
}

func (a *account) busyUntil() time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.usage.BusyUntil()
}

// record adds n to an account, and returns how long its client has to wait for its rate to fall to limit.
func (m *meter) record(key quota.Account, n, limit float64, now time.Time) time.Duration {
	a := m.findOrAdd(key, now)
	a.mu.Lock()
	defer a.mu.Unlock()
	delay := a.usage.Record(m.window, n, limit, now)
	if m.maxDelay > 0 {
		delay = min(delay, m.maxDelay)
	}
	return delay
}

// unrecord takes back n that record has added, unless the account has been evicted since.
func (m *meter) unrecord(key quota.Account, n float64, now time.Time) {
	if a := m.find(key); a != nil {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.usage.Unrecord(m.window, n, now)
	}
}

// admitFetch calls Usage.AdmitFetch for an account.
func (m *meter) admitFetch(key quota.Account, n, limit float64, since, now time.Time) time.Duration {
	a := m.findOrAdd(key, now)
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.usage.AdmitFetch(m.window, n, limit, since, now)
}

func (m *meter) find(key quota.Account) *account {
	value, _ := m.accounts.Load(key)
	a, _ := value.(*account)
	return a
}

func (m *meter) findOrAdd(key quota.Account, now time.Time) *account {
	if a := m.find(key); a != nil {
		return a
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if a := m.find(key); a != nil { // Another request has just added it.
		return a
	}
	a := &account{key: key, usage: quota.NewUsage(m.window, now)}
	m.accounts.Store(key, a)
	evicted, ok := m.slots.Add(a, (*account).busyUntil)
	if !ok {
		return a
	}
	m.accounts.Delete(evicted.key)
	wasActive := now.Sub(evicted.busyUntil()) < m.window.Length()
	if wasActive && !now.Before(m.nextWarning) {
		m.nextWarning = now.Add(warningInterval)
		m.log.Warn("more clients are active than quotas can track, so some may exceed their quota; raise kalda.max.quota.clients",
			"limit", m.slots.Max)
	}
	return a
}

// forgotLately goes by the warnings, and allows a minute for the next one.
func (m *meter) forgotLately(now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return now.Before(m.nextWarning.Add(time.Minute))
}
