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
		cancel  chan struct{}
		limit   time.Duration
		jobTime time.Duration
		want    []time.Duration
	}{
		"quick jobs": {nil, 100, 1, []time.Duration{0, 10, 20}},
		"the limit":  {nil, 15, 1, []time.Duration{0, 5, 10}},
		"slow jobs":  {nil, 100, 30, []time.Duration{0, 30, 60}},
		"canceled":   {canceled, 100, 1, []time.Duration{0, 1, 2}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var starts []time.Duration
			p, began := NewPacer(c.cancel, len(c.want), 10, c.limit), time.Now()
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
