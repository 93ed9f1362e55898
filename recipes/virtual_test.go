package recipes_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/zkclient"
	"github.com/kalda/kalda/recipes"
)

// virtualEnsemble is three servers on a virtual clock, with a tick of 1 s and a syncLimit of 5 s.
type virtualEnsemble struct {
	fixture
	cluster   *clustertest.Cluster
	leader    string
	followers []string
}

func withVirtualEnsemble(t *testing.T, test func(*virtualEnsemble)) {
	config := clustertest.Config{ZooKeepers: 3, ZooKeeperProperties: []string{
		"znode.container.checkIntervalMs=100", "4lw.commands.whitelist=srvr,mntr",
	}}
	clustertest.Run(t, config, func(t *testing.T, c *clustertest.Cluster) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		e := &virtualEnsemble{T: t, ctx: ctx, cluster: c}
		for _, z := range c.ZooKeepers {
			e.eventually("a role", func() bool { return strings.Contains(e.status(z.Host), "Mode: ") })
			if strings.Contains(e.status(z.Host), "Mode: leader") {
				e.leader = z.Host
			} else {
				e.followers = append(e.followers, z.Host)
			}
		}
		test(e)
	})
}

func (e *virtualEnsemble) status(server string) string {
	conn, err := e.cluster.Net.Host("admin").Dial(e.ctx, server+":2181")
	e.must(err)
	defer conn.Close()
	fmt.Fprint(conn, "srvr")
	text, _ := io.ReadAll(conn)
	return string(text)
}

// clientOf returns a client on the host "app" that dials the servers in the given order.
func (e *virtualEnsemble) clientOf(timeout time.Duration, servers ...string) *client {
	var dials atomic.Int64
	return e.connectWith(recipes.Config{
		Servers: servers, SessionTimeout: timeout,
		Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
			next := servers[int(dials.Add(1)-1)%len(servers)]
			return e.cluster.Net.Host("app").Dial(ctx, next+":2181")
		},
	})
}

// list returns a znode's children as the second follower has them.
func (e *virtualEnsemble) list(path string) []string {
	s := zkclient.Open(zkclient.Config{Servers: []string{e.followers[1] + ":2181"}, Network: e.cluster.Net.Host("admin")})
	defer s.Close()
	names, _, err := s.Children(e.ctx, path, false)
	e.must(err)
	slices.Sort(names)
	return names
}

// holdEverything returns a lease of each kind.
func (e *virtualEnsemble) holdEverything(c *client) []*recipes.Lease {
	e.must(c.Put(e.ctx, "/all/1/queue", nil))
	item, err := c.Take(e.ctx, "/all/1/queue")
	e.must(err)
	return []*recipes.Lease{
		e.held(c.Lock(e.ctx, "/all/2/lock")), e.held(c.ReadLock(e.ctx, "/all/3/read")),
		e.held(c.WriteLock(e.ctx, "/all/4/write")), e.held(c.Campaign(e.ctx, "/all/5/election", recipes.Candidate{})),
		item.Lease,
	}
}

func TestLostLease_HolderHasTimeToStop(t *testing.T) {
	withVirtualEnsemble(t, func(e *virtualEnsemble) {
		c := e.clientOf(18*time.Second, e.leader)
		lease := e.held(c.Lock(e.ctx, "/lock"))
		c.partitioned.Store(true)
		receive(e.fixture, lease.Context().Done())
		c.partitioned.Store(false)
		_, err := c.TryLock(e.ctx, "/lock")
		e.wantError(err, recipes.ErrLocked)
		e.must(e.held(c.Lock(e.ctx, "/lock")).Context().Err())
	})
}

func TestOwnContext_AndNoZnodesAreLeft(t *testing.T) {
	withVirtualEnsemble(t, func(e *virtualEnsemble) {
		c := e.clientOf(0, e.leader)
		for _, lease := range e.holdEverything(c) {
			ctx, cancel := context.WithTimeout(lease.Context(), time.Minute)
			e.must(lease.Release(ctx))
			cancel()
			e.must(lease.Release(lease.Context()))
		}
		item, err := c.Take(e.ctx, "/all/1/queue")
		e.must(err)
		e.must(item.Ack(item.Context()))
		e.wantError(context.Cause(item.Context()), context.Canceled)
		e.must(item.Release(item.Context()))
		member, err := c.Join(e.ctx, "/all/6/group", recipes.Member{Name: "a"})
		e.must(err)
		e.must(member.Leave(e.ctx))
		e.must(c.Barrier(e.ctx, "/all/7/barrier", 1))
		time.Sleep(5 * time.Second)
		if left := e.list("/"); slices.Contains(left, "all") {
			e.Errorf("left below /all: %v", e.list("/all"))
		}
	})
}

// The calls are cancelled at each of their steps, and race with the removal of empty containers.
func TestQueue_CancelledPutLeavesNothing(t *testing.T) {
	withVirtualEnsemble(t, func(e *virtualEnsemble) {
		c := e.clientOf(0, e.leader)
		e.cluster.Net.Delay("app", e.leader, 10*time.Millisecond)
		for step := range 30 {
			queue := fmt.Sprint("/queues/", step)
			ctx, cancel := context.WithTimeout(e.ctx, time.Duration(step)*10*time.Millisecond)
			if err := c.Put(ctx, queue, nil); err != nil {
				e.wantError(err, context.DeadlineExceeded)
			}
			cancel()
			ctx, cancel = context.WithTimeout(e.ctx, time.Second)
			if item, err := c.Take(ctx, queue); err == nil {
				e.must(item.Ack(e.ctx))
			}
			cancel()
		}
		time.Sleep(5 * time.Second)
		if slices.Contains(e.list("/"), "queues") {
			e.Errorf("queues are left: %v", e.list("/queues"))
		}
	})
}

func TestConfig_OutlivesALockBelowIt(t *testing.T) {
	withVirtualEnsemble(t, func(e *virtualEnsemble) {
		c := e.clientOf(0, e.leader)
		lease := e.held(c.Lock(e.ctx, "/orders/1/lock"))
		e.must(c.SetConfig(lease.Context(), "/orders/1", []byte("paid")))
		e.must(lease.Release(e.ctx))
		time.Sleep(5 * time.Second)
		if got := pull(e.fixture, c.WatchConfig(e.ctx, "/orders/1"))(); string(got) != "paid" {
			e.Errorf("the value is %q", got)
		}
	})
}

func TestEndedWatches_LeaveNoGoroutines(t *testing.T) {
	withVirtualEnsemble(t, func(e *virtualEnsemble) {
		c := e.clientOf(0, e.leader)
		goroutines := func() []string {
			time.Sleep(time.Second)
			stacks := make([]byte, 16<<20)
			synctest.Wait() // A goroutine that helps the collector is listed without its bubble.
			all := strings.Split(string(stacks[:runtime.Stack(stacks, true)]), "\n\n")
			bubble := all[0][strings.Index(all[0], "synctest bubble"):strings.Index(all[0], "\n")]
			return slices.DeleteFunc(all, func(stack string) bool {
				return !strings.Contains(stack, bubble) || !strings.Contains(stack, "kalda/recipes.")
			})
		}
		before := goroutines()
		for i := range 5 {
			ctx, cancel := context.WithTimeout(e.ctx, time.Second)
			for range c.WatchConfig(ctx, fmt.Sprint("/config", i)) {
				break
			}
			for range c.WatchMembers(ctx, fmt.Sprint("/group", i)) {
				break
			}
			for range c.WatchLeader(ctx, fmt.Sprint("/election", i)) {
				break
			}
			_, err := c.Take(ctx, fmt.Sprint("/queue", i))
			e.wantError(err, context.DeadlineExceeded)
			cancel()
		}
		if after := goroutines(); len(after) != len(before) {
			e.Errorf("%d goroutines; want %d as before:\n%s", len(after), len(before), strings.Join(after, "\n\n"))
		}
	})
}
