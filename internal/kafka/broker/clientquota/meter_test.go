package clientquota

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/quota"
)

var t0 = time.Unix(1_700_000_000, 0)

func newMeter(maxClients int) (*meter, *bytes.Buffer) {
	q, log := new(Manager), new(bytes.Buffer)
	window := quota.Window{Samples: 11, SampleLength: time.Second}
	q.Init(window, maxClients, time.Now, slog.New(slog.NewTextHandler(log, nil)))
	return &q.meters[quota.Produce], log
}

func TestMeter_AKnownClientTakesOnlyItsOwnLock(t *testing.T) {
	m, _ := newMeter(10)
	first, second := quota.Account{Client: "first"}, quota.Account{Client: "second"}
	m.record(first, 1, 1000, t0)
	m.record(second, 15_000, 1000, t0)
	m.mu.Lock()
	m.find(first).mu.Lock()
	var delay time.Duration
	allocations := testing.AllocsPerRun(10, func() {
		m.unrecord(second, 1000, t0)
		delay = m.record(second, 1000, 1000, t0)
	})
	if delay != 5*time.Second || allocations > 0 {
		t.Errorf("record() = %v with %v allocations; want 5s and none", delay, allocations)
	}
}

func TestMeter_AFullTableWarnsOnlyIfItForgetsActiveClients(t *testing.T) {
	const maxClients = 20
	for pause, wantWarnings := range map[time.Duration]int{time.Millisecond: 1, 2 * time.Second: 0} {
		m, log := newMeter(maxClients)
		for i := range 200 {
			now := t0.Add(time.Duration(i) * pause)
			if delay := m.record(quota.Account{Client: fmt.Sprint(i)}, 5000, 1000, now); delay > 0 {
				t.Fatalf("client %d is within its quota, and got the delay %v", i, delay)
			}
		}
		tracked := 0
		for range m.accounts.Range {
			tracked++
		}
		warnings := strings.Count(log.String(), "kalda.max.quota.clients")
		if tracked != maxClients || warnings != wantWarnings {
			t.Errorf("a new client every %v: %d accounts and %d warnings; want %d and %d",
				pause, tracked, warnings, maxClients, wantWarnings)
		}
		soon, later := m.forgotLately(t0.Add(warningInterval)), m.forgotLately(t0.Add(2*warningInterval))
		if soon != (wantWarnings > 0) || later {
			t.Errorf("a new client every %v: forgotLately() = %v, and later %v; want %v and false",
				pause, soon, later, wantWarnings > 0)
		}
	}
}

func TestMeter_OnlyRequestTimeAndConnectionsWaitAtMostOneSample(t *testing.T) {
	var q Manager
	q.Init(quota.Window{Samples: 11, SampleLength: time.Second}, 10, time.Now, slog.New(slog.DiscardHandler))
	for kind, want := range map[quota.Kind]time.Duration{
		quota.Request:     time.Second,
		quota.Connections: time.Second,
		quota.Produce:     90 * time.Second,
		quota.Fetch:       90 * time.Second,
	} {
		if got := q.meters[kind].record(quota.Account{}, 100, 1, t0); got != want {
			t.Errorf("record() for %s = %v; want %v", quota.Keys[kind], got, want)
		}
	}
}
