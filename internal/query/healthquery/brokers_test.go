package healthquery

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/health"
)

func TestOnlyANeededRouteIsAFault(t *testing.T) {
	collector := Collector{
		Brokers: NewLinks(clientPorts{}, "", time.Hour),
		TryDial: func(context.Context, string) error { return syscall.ECONNREFUSED },
	}
	defer collector.Brokers.Close()
	for optional, want := range map[bool]health.Severity{false: health.Error, true: health.Info} {
		b := &health.Broker{ID: 1, Addr: "k1:9092", RouteOptional: optional}
		collector.observeBroker(t.Context(), b, nil)
		c := health.Cluster{Brokers: []*health.Broker{b}}
		if got := c.Findings(nil); len(got) != 1 || got[0].Severity != want {
			t.Errorf("optional=%v: %+v", optional, got)
		}
	}
}
