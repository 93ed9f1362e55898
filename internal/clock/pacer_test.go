package clock

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestPacer(t *testing.T) {
	canceled := make(chan struct{})
	close(canceled)
	for name, c := range map[string]struct {
		pacing  Pacing
		jobTime time.Duration
		want    []time.Duration
	}{
		"quick jobs": {func(n int) *Pacer { return NewPacer(nil, n, 10, 100) }, 1, []time.Duration{0, 10, 20}},
		"the limit":  {func(n int) *Pacer { return NewPacer(nil, n, 10, 15) }, 1, []time.Duration{0, 5, 10}},
		"slow jobs":  {func(n int) *Pacer { return NewPacer(nil, n, 10, 100) }, 30, []time.Duration{0, 30, 60}},
		"canceled":   {func(n int) *Pacer { return NewPacer(canceled, n, 10, 100) }, 1, []time.Duration{0, 1, 2}},
		"unpaced":    {Unpaced, 1, []time.Duration{0, 1, 2}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var starts []time.Duration
			p, began := c.pacing(len(c.want)), time.Now()
			for range c.want {
				p.Wait()
				starts = append(starts, time.Since(began))
				time.Sleep(c.jobTime)
			}
			if !slices.Equal(starts, c.want) {
				t.Errorf("%s: the jobs started at %v; want %v", name, starts, c.want)
			}
		})
	}
}
