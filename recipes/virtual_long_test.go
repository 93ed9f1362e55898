//go:build long

package recipes_test

import (
	"testing"
	"time"

	"github.com/kalda/kalda/recipes"
)

func (c *client) sessionID() string { return string((*c.connectReply.Load())[12:20]) }

func TestSilentServer(t *testing.T) {
	follower := func(e *virtualEnsemble) { e.cluster.Net.Isolate(e.followers[0]) }
	leader := func(e *virtualEnsemble) { e.cluster.Net.Isolate(e.leader) }
	cutOff := func(e *virtualEnsemble) { e.cluster.Net.Partition(e.followers[0], e.leader) }
	for name, c := range map[string]struct {
		fault   func(*virtualEnsemble)
		timeout time.Duration
		lost    error
	}{
		"follower":                   {follower, 10 * time.Second, nil},
		"follower, shortest timeout": {follower, 2 * time.Second, nil},
		"follower without a leader":  {cutOff, 7 * time.Second, nil},
		"leader":                     {leader, 15 * time.Second, nil},
		"leader, lowered timeout":    {leader, time.Hour, nil},
		"leader, short timeout":      {leader, 5 * time.Second, recipes.ErrLost},
	} {
		for _, order := range []string{"012", "021", "102", "120", "201"} {
			t.Run(name+"/"+order, func(t *testing.T) {
				withVirtualEnsemble(t, func(e *virtualEnsemble) {
					var servers []string
					for _, digit := range order {
						servers = append(servers, []string{e.followers[0], e.leader, e.followers[1]}[digit-'0'])
					}
					holder, waiter := e.clientOf(c.timeout, servers...), e.clientOf(c.timeout, servers...)
					leases, passed := e.holdEverything(holder), make(chan error, 1)
					go func() { passed <- waiter.Barrier(e.ctx, "/barrier", 2) }()
					config := pull(e.fixture, waiter.WatchConfig(e.ctx, "/config"))
					config()
					sessions := holder.sessionID() + waiter.sessionID()
					time.Sleep(time.Second)
					c.fault(e)
					time.Sleep(30 * time.Second)

					if holder.sessionID()+waiter.sessionID() != sessions {
						e.Fatal("a session was replaced")
					}
					if c.lost != nil {
						e.held(waiter.TryLock(e.ctx, "/all/2/lock")) // A lost lock is freed without a release.
					}
					for _, lease := range leases {
						e.wantError(lease.Release(e.ctx), c.lost)
					}
					e.must(holder.Barrier(e.ctx, "/barrier", 2))
					e.must(receive(e.fixture, passed))
					e.must(holder.SetConfig(e.ctx, "/config", []byte("new")))
					if got := config(); string(got) != "new" {
						e.Errorf("the watch yields %q", got)
					}
				})
			})
		}
	}
}
