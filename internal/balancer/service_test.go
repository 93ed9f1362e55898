package balancer

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/balance"
	"github.com/kalda/kalda/internal/obs"
)

func wantMetrics(t *testing.T, s *Service, lines ...string) {
	t.Helper()
	reg, page := new(obs.Registry), httptest.NewRecorder()
	s.RegisterMetrics(reg)
	reg.Handler().ServeHTTP(page, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))
	for _, line := range lines {
		if !strings.Contains(page.Body.String(), "\nkalda_balancer_"+line+"\n") {
			t.Errorf("no %s in:\n%s", line, page.Body)
		}
	}
}

func TestOnlyTheActiveControllerSendsRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var active atomic.Bool
		var requests atomic.Int32
		var log strings.Builder
		s := NewService(ServiceConfig{
			Interval:   10 * time.Second,
			Leadership: func() (int32, bool) { return 1, active.Load() },
			Connect: func() (Admin, func()) {
				return func(context.Context, int32, kmsg.Request) (kmsg.Response, error) {
					requests.Add(1)
					return nil, errors.New("unreachable")
				}, func() {}
			},
			Log: slog.New(slog.NewTextHandler(&log, nil)),
		})
		go s.Run(t.Context())
		time.Sleep(time.Minute + time.Millisecond)
		active.Store(true)
		time.Sleep(35 * time.Second)
		wantMetrics(t, s, `state{state="waiting"} 1`, "failed_rounds_total 3")
		active.Store(false)
		time.Sleep(time.Minute)
		wantMetrics(t, s, `state{state="waiting"} 0`)
		if synctest.Wait(); requests.Load() != 3 || strings.Count(log.String(), "unreachable") != 1 {
			t.Errorf("%d requests, and the log:\n%s", requests.Load(), &log)
		}
	})
}

func TestTheMetricsShowTheLastRound(t *testing.T) {
	s := NewService(ServiceConfig{Log: slog.New(slog.DiscardHandler)})
	current := &term{Service: s, loop: balance.NewLoop(balance.LoopConfig{})}
	current.logMove(&balance.Move{})
	for range 2 {
		current.publish(&balance.LoopStatus{
			State: balance.LoopMoving, Dead: []int32{7},
			Finished: 3, Running: 2, BytesLeft: 99, Blocked: make([]balance.Blocked, 4),
		})
	}
	wantMetrics(t, s, `state{state="moving"} 1`, `state{state="idle"} 0`, "moves_requested_total 1",
		"moves_finished_total 3", "moves_in_flight 2", "bytes_left 99", "blocked_partitions 4", "dead_brokers 1")
}
