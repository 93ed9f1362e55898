package quota

import "time"

// maxPace bounds how far ahead a Pacer schedules, and so how long a raised rate takes to apply.
const maxPace = time.Second

// Pacer spreads transfers that share a rate evenly over time. It enforces no limit: a Meter does that, but
// lets a whole sample's allowance through at once. The zero value is ready for use.
type Pacer struct{ busyUntil time.Time }

// Next adds a transfer that began at the given time. It returns when that and all earlier transfers would
// have ended at rate bytes per second.
func (p *Pacer) Next(bytes int, rate int64, began time.Time) time.Time {
	seconds := max(p.busyUntil.Sub(began), 0).Seconds() + float64(bytes)/float64(rate)
	p.busyUntil = began.Add(time.Duration(min(seconds, maxPace.Seconds()) * float64(time.Second)))
	return p.busyUntil
}
