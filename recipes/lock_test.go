package recipes_test

import (
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalda/kalda/embed"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/recipes"
)

func TestLock_ExcludesWithRisingTokens(t *testing.T) {
	f := newFixture(t)
	var holders, token atomic.Int64
	var wg sync.WaitGroup
	a, b := f.connect(), f.connect()
	for _, c := range []*client{a, a, b, b} {
		wg.Go(func() {
			for range 15 {
				lease := f.held(c.Lock(f.ctx, f.path))
				if holders.Add(1) != 1 || token.Swap(lease.Token()) >= lease.Token() {
					t.Error("two holders, or a token that did not rise")
				}
				_, err := c.TryLock(f.ctx, f.path)
				f.wantError(err, recipes.ErrLocked)
				holders.Add(-1)
				f.must(lease.Release(f.ctx))
				f.must(lease.Release(f.ctx))
			}
		})
	}
	wg.Wait()
	f.awaitChildren(0)
}

func TestLock_FairWithoutHerd(t *testing.T) {
	f := newFixture(t)
	var clients []*client
	var line []<-chan *recipes.Lease
	for i := range 8 {
		clients = append(clients, f.connect())
		line = append(line, f.enqueue(clients[i].Lock))
	}
	for i, granted := range line {
		lease := receive(f, granted)
		if n := clients[i].notifications.Load(); n > 1 {
			t.Errorf("contender %d was woken %d times", i, n)
		}
		f.must(lease.Release(f.ctx))
	}
}

func TestLock_LostReplies(t *testing.T) {
	f := newFixture(t)
	c, first := f.connect(), f.held(f.connect().ReadLock(f.ctx, f.path))
	var lease *recipes.Lease
	f.withLostReply(c, jute.OpCreate, func() (err error) {
		lease, err = c.ReadLock(f.ctx, f.path)
		return err
	})
	f.awaitChildren(2)
	f.withLostReply(c, jute.OpDelete, func() error { return lease.Release(f.ctx) })
	f.awaitChildren(1)

	// The caller gives up while it is cut off, and never learns the znode's name.
	c.staysDown.Store(true)
	ctx, cancel := context.WithCancel(f.ctx)
	failed := make(chan error)
	f.withLostReply(c, jute.OpCreate, func() error {
		go func() {
			_, err := c.WriteLock(ctx, f.path)
			failed <- err
		}()
		return nil
	})
	cancel()
	f.wantError(receive(f, failed), context.Canceled)
	f.awaitChildren(2)
	c.partitioned.Store(false)
	f.awaitChildren(1)
	f.must(first.Release(f.ctx))
}

func TestLock_HolderLearnsOfLoss(t *testing.T) {
	for name, fault := range map[string]func(fixture, *client){
		"expiry":   fixture.expire,
		"deletion": func(f fixture, _ *client) { f.must(admin.Delete(f.path+"/"+f.children("")[0], -1)) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			c := f.connect()
			lease := f.held(c.Lock(f.ctx, f.path))
			fault(f, c)
			receive(f, lease.Context().Done())
			f.wantError(lease.Release(f.ctx), recipes.ErrLost)
			if next := f.held(c.Lock(f.ctx, f.path)); next.Token() <= lease.Token() {
				t.Errorf("token %d after %d", next.Token(), lease.Token())
			}
		})
	}
}

func testPartition(f fixture, cfg recipes.Config) {
	holder, other := f.connectWith(cfg), f.connectWith(cfg)
	lease := f.held(holder.Lock(f.ctx, f.path))
	holder.partitioned.Store(true)
	f.held(other.Lock(f.ctx, f.path))
	f.wantError(context.Cause(lease.Context()), recipes.ErrLost)
	holder.partitioned.Store(false)
	other.Close()
	f.held(holder.Lock(f.ctx, f.path))
}

// testPartitionOnVirtualClock runs testPartition against a server with these lines in its zoo.cfg. On a real
// clock, a stalled machine could delay the holder past the expiry of its session.
func testPartitionOnVirtualClock(t *testing.T, timeout time.Duration, properties ...string) {
	config := clustertest.Config{ZooKeepers: 1, ZooKeeperProperties: properties}
	clustertest.Run(t, config, func(t *testing.T, c *clustertest.Cluster) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		server, _, _ := strings.Cut(c.ZooKeeperConnect(), "/")
		testPartition(fixture{t, ctx, "/lock"}, recipes.Config{
			Servers: []string{server}, SessionTimeout: timeout,
			Dial: func(ctx context.Context, _, address string) (net.Conn, error) {
				return c.Net.Host(clustertest.ClientHost).Dial(ctx, address)
			},
		})
	})
}

func TestLock_PartitionedHolderStopsFirst(t *testing.T) {
	if *external != "" {
		testPartition(newFixture(t), recipes.Config{SessionTimeout: 3 * time.Second})
		return
	}
	testPartitionOnVirtualClock(t, 3*time.Second)
}

func TestLock_UsesNegotiatedTimeout(t *testing.T) {
	testPartitionOnVirtualClock(t, time.Hour, "minSessionTimeout=1000", "maxSessionTimeout=3000")
}

func TestConnect_TakesAListOfAddresses(t *testing.T) {
	f := newFixture(t)
	zoo := embed.ZooKeeper(t, embed.Nodes(3))
	f.must(zoo.Stop(f.ctx, 1))
	for _, list := range []string{zoo.Addr(), strings.Join(zoo.Addrs(), ", ")} {
		c := f.connectWith(recipes.Config{Servers: []string{list}, SessionTimeout: time.Minute})
		f.must(c.SetConfig(f.ctx, f.path, nil))
	}
	for _, list := range []string{zoo.Addr() + ",", zoo.Addr() + "/chroot," + zoo.Addr()} {
		if _, err := recipes.Connect(f.ctx, recipes.Config{Servers: []string{list}}); err == nil {
			t.Errorf("%q was accepted", list)
		}
	}
}

func TestLock_SurvivesZooKeeperElection(t *testing.T) {
	f := newFixture(t)
	zoo := embed.ZooKeeper(t, embed.Nodes(3))
	c := f.connectWith(recipes.Config{Servers: zoo.Addrs(), SessionTimeout: time.Minute})
	lease := f.held(c.Lock(f.ctx, f.path))
	leader, err := zoo.Leader(f.ctx)
	f.must(err)
	f.must(zoo.Kill(leader))
	_, err = c.TryLock(f.ctx, f.path)
	f.wantError(err, recipes.ErrLocked)
	f.must(lease.Release(f.ctx))
}

func TestLock_WaiterOutlivesItsSession(t *testing.T) {
	f := newFixture(t)
	lease, waiter := f.held(f.connect().Lock(f.ctx, f.path)), f.connect()
	granted := f.enqueue(waiter.Lock)
	f.expire(waiter)
	f.must(lease.Release(f.ctx))
	f.must(receive(f, granted).Release(f.ctx))
}

func TestReadWriteLock(t *testing.T) {
	f := newFixture(t)
	c := f.connect()
	first, second := f.held(c.ReadLock(f.ctx, f.path)), f.held(c.ReadLock(f.ctx, f.path))
	writer, third, fourth := f.enqueue(c.WriteLock), f.enqueue(c.ReadLock), f.enqueue(c.ReadLock)
	f.must(second.Release(f.ctx))
	if f.held(c.Lock(f.ctx, f.path+"-other")); len(writer) > 0 { // That gave the writer time to go wrong.
		t.Fatal("a writer runs beside a reader")
	}
	f.must(first.Release(f.ctx))
	lease := receive(f, writer)
	if len(third)+len(fourth) > 0 {
		t.Fatal("a reader has overtaken the writer")
	}
	f.must(lease.Release(f.ctx))
	receive(f, third)
	receive(f, fourth)
}

func TestElection(t *testing.T) {
	f := newFixture(t)
	a, b := f.connect(), f.connect()
	leader := pull(f, f.connect().WatchLeader(f.ctx, f.path))
	campaign := func(c *client, name string) <-chan *recipes.Lease {
		return f.enqueue(func(ctx context.Context, path string) (*recipes.Lease, error) {
			return c.Campaign(ctx, path, recipes.Candidate{Data: []byte(name)})
		})
	}
	before, leading, second := leader(), receive(f, campaign(a, "a")), campaign(b, "b")
	order := string(leader().Data)
	f.expire(a)
	receive(f, leading.Context().Done())
	order += string(leader().Data)
	f.must(receive(f, second).Release(f.ctx))
	if after := leader(); before != nil || order != "ab" || after != nil {
		t.Errorf("the leaders were %v, %q, %v", before, order, after)
	}
}
