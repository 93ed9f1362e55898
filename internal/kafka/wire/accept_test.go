package wire

import (
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/transport/memnet"
)

// startCombined serves the listeners of a node with both roles: L for clients, BROKERS and CONTROLLER.
func startCombined(t *testing.T, cfg Config) *fixture {
	t.Helper()
	cfg.Network, cfg.InterBrokerListener = memnet.New().Host("h"), "BROKERS"
	cfg.Listeners = []Listener{{Name: "L"}, {Name: "BROKERS"}, {Name: "CONTROLLER"}}
	f := startServer(t, cfg)
	for name, table := range map[string]*Table{"BROKERS": f.table(), "CONTROLLER": f.table().ForController()} {
		if err := f.Serve(name, table); err != nil {
			t.Fatal(err)
		}
	}
	return f
}

// touch advances the clock and completes a request, which makes c the most recently active connection.
func (c *client) touch() *client {
	c.t.Helper()
	time.Sleep(time.Second)
	c.send(frame(keyEcho, 0, 1, nil))
	c.readReply(1)
	return c
}

func TestNodesEvictClientsAtMaxConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startCombined(t, Config{MaxConns: 3})
		follower, active, idle := f.dialListener("BROKERS").touch(), f.dial().touch(), f.dial().touch()
		active.touch()
		f.dial().send(frame(keyEcho, 0, 1, nil)) // This one stays in the backlog.

		voter := f.dialListener("CONTROLLER").touch()
		f.wantClosed(idle, "a node needs its slot")
		active.touch()
		secondFollower := f.dialListener("BROKERS").touch()
		f.wantClosed(active, "")
		f.dialListener("CONTROLLER").touch()
		f.wantClosed(follower, "")

		f.dialListener("BROKERS").send(frame(keyEcho, 0, 1, nil)) // No connection is left to evict.
		secondFollower.touch()
		voter.touch()
		if n := f.Connections(); n > 4 { // A listener that is already in Accept takes one more.
			t.Errorf("Connections() = %d; want at most 4", n)
		}
	})
}

func TestFewerDescriptorsLowerMaxConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startCombined(t, Config{MaxConns: 100, MaxConnsByFileLimit: func() int { return 2 }})
		idle, active := f.dial().touch(), f.dial().touch()
		f.dialListener("BROKERS").touch()
		f.wantClosed(idle, "a node needs its slot")
		active.touch()
	})
}

func TestWaitingClientsAreAcceptedWhenDescriptorsReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var free atomic.Int32
		free.Store(1)
		f := startCombined(t, Config{MaxConnsByFileLimit: func() int { return int(free.Load()) }})
		f.dial().touch()
		waiting := f.dial()
		time.Sleep(2 * time.Second)
		if n := f.Connections(); n != 1 {
			t.Fatalf("Connections() = %d; want 1", n)
		}
		free.Store(2)
		time.Sleep(2 * time.Second)
		if n := f.Connections(); n != 2 {
			t.Fatalf("Connections() = %d after a descriptor was freed; want 2", n)
		}
		waiting.touch()
	})
}

// connectionQuota delays every new connection while exceeded is set.
type connectionQuota struct {
	Quotas
	exceeded atomic.Bool
}

func (*connectionQuota) HasRequestQuota() bool { return false }

func (q *connectionQuota) RecordConnection(netip.Addr) time.Duration {
	if q.exceeded.Load() {
		return time.Second
	}
	return 0
}

func TestAConnectionOverItsRateQuotaEvictsNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		quota := new(connectionQuota)
		f := startCombined(t, Config{MaxConns: 2, Quotas: quota})
		clients := []*client{f.dial().touch(), f.dial().touch()}
		quota.exceeded.Store(true)
		for _, listener := range []string{"BROKERS", "CONTROLLER"} {
			f.wantClosed(f.dialListener(listener), "")
		}
		for _, c := range clients {
			c.touch()
		}
	})
}

func TestPerIPLimitCountsTheControllerSeparately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startCombined(t, Config{MaxConnsPerIP: 1})
		f.dial().touch()
		f.dialListener("CONTROLLER").touch()
		f.wantClosed(f.dialListener("CONTROLLER"), "too many connections from one address")
	})
}
