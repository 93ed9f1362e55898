// Package compare has the method that the benchmarks against Apache's servers share: the warm-up, the order
// of the rounds, and the table of results. bench/README.md describes it.
package compare

import (
	"fmt"
	"math"
	"time"
)

const (
	// Window is the time over which a warm-up takes one rate.
	Window = 5 * time.Second
	// DefaultWarmUpLimit is the longest warm-up, unless a flag says otherwise.
	DefaultWarmUpLimit = 10 * time.Minute
	// DefaultDuration is the length of one measurement.
	DefaultDuration = 30 * time.Second
	// DefaultRounds is how often each side is measured.
	DefaultRounds = 3

	levelTolerance = 0.03
)

// ShortestWarmUp is the least time for which that many JVMs get a load. Their compilers share the cores, and
// the rate of three new ones can stand still for a minute and then rise by half. warm says that they have had
// a warm-up with another load.
func ShortestWarmUp(jvms int, warm bool) time.Duration {
	if warm {
		return time.Duration(30+30*jvms) * time.Second
	}
	return time.Duration(75+75*jvms) * time.Second
}

// level reports whether the rates of successive windows have stopped changing: the medians of the last two
// spans of windows differ by at most 3%.
//
// Neighboring windows would not do, because a JVM's rate can rise for minutes by less in each window than
// the noise. So a span is a quarter of all windows: the longer a rise has lasted, the slower it must be to
// pass. A fall is not level either, since a disturbance that lowers the rate would hide a rise.
func level(rates []float64) bool {
	n := len(rates)
	if n < 4 {
		return false
	}
	span := n / 4
	earlier, later := median(rates[n-2*span:n-span]), median(rates[n-span:])
	return earlier > 0 && math.Abs(later-earlier) <= levelTolerance*earlier
}

// WarmUp is the outcome of a warm-up.
type WarmUp struct {
	Took  time.Duration
	Rates []float64 // of each window
	Level bool
}

// WarmUntilLevel takes the rate of one window after another, until the windows add up to shortest and the
// rates are level, or until the windows add up to limit. The function rateOver must keep the load running
// for the time that it is given.
func WarmUntilLevel(
	shortest, limit time.Duration, rateOver func(time.Duration) (float64, error),
) (WarmUp, error) {
	var w WarmUp
	for w.Took < limit && !w.Level {
		window := min(Window, limit-w.Took)
		rate, err := rateOver(window)
		if err != nil {
			return w, err
		}
		w.Took, w.Rates = w.Took+window, append(w.Rates, rate)
		w.Level = w.Took >= shortest && level(w.Rates)
	}
	return w, nil
}

// String says how long the warm-up took and whether it levelled.
func (w WarmUp) String() string {
	if w.Level {
		return fmt.Sprintf("level after %g s", w.Took.Seconds())
	}
	return fmt.Sprintf("NOT LEVEL at the limit of %g s", w.Took.Seconds())
}

// RampUp is how long a load runs unmeasured before each measurement of length d.
func RampUp(d time.Duration) time.Duration { return min(d/2, Window) }
