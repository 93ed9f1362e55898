package quota

import (
	"math"
	"time"
)

// Window is the period over which usage is measured. It consists of samples, the newest of which is still
// being filled.
type Window struct {
	Samples      int           // quota.window.num; at least 2
	SampleLength time.Duration // quota.window.size.seconds
	// NoInitialBurst measures the rate over the time that has actually passed, at least one sample, as
	// replication quotas do. A new client then cannot use a whole window's allowance at once.
	NoInitialBurst bool
}

func (w Window) length() time.Duration { return time.Duration(w.Samples) * w.SampleLength }

// usage holds the samples of one Account.
type usage struct {
	start   []time.Time // when each sample began
	sum     []float64
	current int // the index of the current sample
	last    time.Time
}

func newUsage(w Window, now time.Time) *usage {
	a := &usage{start: make([]time.Time, w.Samples), sum: make([]float64, w.Samples)}
	for i := range a.start {
		a.start[i] = now
	}
	return a
}

// add records usage at a time. It begins a new sample first if the current one is over.
func (a *usage) add(w Window, now time.Time, n float64) {
	if now.Sub(a.start[a.current]) >= w.SampleLength {
		a.current = (a.current + 1) % len(a.sum)
		a.start[a.current], a.sum[a.current] = now, 0
	}
	a.sum[a.current] += n
	if now.After(a.last) {
		a.last = now
	}
}

// rate returns the usage per second, and the period that it is measured over.
func (a *usage) rate(w Window, now time.Time) (float64, time.Duration) {
	oldest, total := now, 0.0
	for i := range a.sum {
		if now.Sub(a.start[i]) >= w.length() {
			a.start[i], a.sum[i] = now, 0
		}
		total += a.sum[i]
		if a.start[i].Before(oldest) {
			oldest = a.start[i]
		}
	}
	// The period counts as at least all samples but one, so a new client gets the same allowance as an old one.
	elapsed := now.Sub(oldest)
	if w.NoInitialBurst {
		elapsed = max(elapsed, w.SampleLength)
		return total / elapsed.Seconds(), elapsed
	}
	if missing := w.Samples - 1 - int(elapsed/w.SampleLength); missing > 0 {
		elapsed += time.Duration(missing) * w.SampleLength
	}
	return total / elapsed.Seconds(), elapsed
}

// Meter measures the usage of one Kind. Use NewMeter to create one.
type Meter struct {
	w           Window
	maxDelay    time.Duration
	maxAccounts int

	accounts map[Account]*usage
	sweptAt  time.Time // when idle accounts were last removed
}

// NewMeter returns a Meter that tracks at most clients accounts. Further clients share one account. maxDelay
// caps the delays, unless it is zero, as it is for byte rates.
func NewMeter(w Window, maxDelay time.Duration, clients int) *Meter {
	w.Samples = max(w.Samples, 2)
	if w.SampleLength <= 0 {
		w.SampleLength = time.Second
	}
	return &Meter{w: w, maxDelay: maxDelay, maxAccounts: max(clients, 1), accounts: map[Account]*usage{}}
}

// Window returns the window that the meter measures over.
func (m *Meter) Window() Window { return m.w }

// Record adds n to an account, and returns how long its client has to wait for its rate to fall to limit.
func (m *Meter) Record(account Account, n, limit float64, now time.Time) time.Duration {
	a := m.usageOf(account, now)
	a.add(m.w, now, n)
	rate, over := a.rate(m.w, now)
	if rate <= limit {
		return 0
	}
	delay := time.Duration(math.MaxInt32) * time.Millisecond // the largest throttle_time_ms
	if ms := math.Round((rate - limit) / limit * float64(over.Milliseconds())); limit > 0 && ms < math.MaxInt32 {
		delay = time.Duration(ms) * time.Millisecond
	}
	if m.maxDelay > 0 {
		delay = min(delay, m.maxDelay)
	}
	return delay
}

// Unrecord takes back n that Record has added, for bytes that are not sent after all.
func (m *Meter) Unrecord(account Account, n float64, now time.Time) {
	a := m.usageOf(account, now)
	a.add(m.w, now, -n)
}

// Len returns the number of tracked accounts.
func (m *Meter) Len() int {
	return len(m.accounts)
}

// usageOf finds or creates the usage of an account. An account that was idle for a whole window equals a new
// one, so it is removed when room is needed.
func (m *Meter) usageOf(account Account, now time.Time) *usage {
	if a := m.accounts[account]; a != nil {
		return a
	}
	if len(m.accounts) >= m.maxAccounts && now.Sub(m.sweptAt) >= m.w.SampleLength {
		m.sweptAt = now
		for k, a := range m.accounts {
			if now.Sub(a.last) >= m.w.length() {
				delete(m.accounts, k)
			}
		}
	}
	if len(m.accounts) >= m.maxAccounts {
		account = Account{}
		if a := m.accounts[account]; a != nil {
			return a
		}
	}
	a := newUsage(m.w, now)
	m.accounts[account] = a
	return a
}
