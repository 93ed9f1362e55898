package healthquery

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/core/health"
)

func TestCacheBoundsWaitsAndCollections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var collections atomic.Int32
		answers := make(chan []health.Finding, 1)
		cache := NewCache(t.Context(), func(context.Context) Result {
			collections.Add(1)
			findings := <-answers
			return func(health.Viewer) []health.Finding { return findings }
		})
		expect := func(want health.Name, wait time.Duration, started int32) {
			t.Helper()
			began := time.Now()
			got := append(cache.Findings(t.Context(), nil), health.Finding{})[0].Name
			if got != want || time.Since(began) != wait || collections.Load() != started {
				t.Errorf("got %q after %v and %d collections", got, time.Since(began), collections.Load())
			}
		}
		answers <- nil
		expect("", 0, 1)
		expect("", 0, 1)

		time.Sleep(freshFor) // The next collection hangs.
		expect("", shortWait, 2)
		expect("", 0, 2)
		time.Sleep(recentFor)
		expect(health.CheckIncomplete, 0, 2)

		answers <- []health.Finding{{Name: health.BrokerDown, Severity: health.Warning}}
		time.Sleep(time.Minute)
		expect(health.BrokerDown, longWait, 3)
		time.Sleep(usableFor)
		expect(health.CheckIncomplete, 0, 3)
		close(answers)
	})
}

func TestRemarkDoesNotHideThatFindingsAreOld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		proceed := make(chan bool, 1)
		defer close(proceed)
		cache := NewCache(t.Context(), func(context.Context) Result {
			<-proceed
			return func(health.Viewer) []health.Finding {
				return []health.Finding{{Name: health.CertificateExpiring, Severity: health.Info}}
			}
		})
		proceed <- true
		cache.Findings(t.Context(), nil)
		time.Sleep(time.Minute)
		if got := cache.Findings(t.Context(), nil); got[0].Name != health.CheckIncomplete {
			t.Errorf("got %+v", got)
		}
	})
}
