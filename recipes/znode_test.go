package recipes_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/recipes"
)

func errorOf(_ any, err error) error { return err }

// wantText compares how a value prints.
func (f fixture) wantText(got any, want string) {
	f.Helper()
	if fmt.Sprint(got) != want {
		f.Fatalf("got %v, want %s", got, want)
	}
}

func (f fixture) wantMention(err error, want string) {
	f.Helper()
	if !strings.Contains(fmt.Sprint(err), want) {
		f.Fatalf("got error %v, want one with %q", err, want)
	}
}

// connectBelowPath returns a client whose chroot is the test's path.
func (f fixture) connectBelowPath() *client {
	return f.connectWith(recipes.Config{Servers: []string{strings.Join(servers, ",") + f.path}, SessionTimeout: 10 * time.Minute})
}

func TestZnodes_VersionsAndErrors(t *testing.T) {
	f := newFixture(t)
	c := f.connectBelowPath()
	f.must(errorOf(c.Create(f.ctx, "/a", []byte("1"), recipes.Persistent)))
	child, err := c.Create(f.ctx, "/a/", nil, recipes.Ephemeral|recipes.Sequential)
	f.must(err)
	f.wantText(child, "/a/0000000000")
	stat, err := c.Set(f.ctx, "/a", []byte("2"), 0)
	f.must(err)
	znode, err := c.Get(f.ctx, "/a")
	f.must(err)
	f.wantText(f.children(""), "[a]")
	_, want, err := admin.Get(f.path + "/a")
	if f.must(err); string(znode.Data) != "2" || znode.Stat != *want || stat != *want {
		t.Errorf("got %+v and %+v, want %+v", znode, stat, want)
	}
	invalid := f.connectWith(recipes.Config{SessionTimeout: time.Minute, ACL: []zk.ACL{{Perms: zk.PermAll, Scheme: "none"}}})
	for want, err := range map[error]error{
		zk.ErrBadVersion:              errorOf(c.Set(f.ctx, "/a", nil, 0)),
		zk.ErrNoNode:                  errorOf(c.Children(f.ctx, "/b")),
		zk.ErrNodeExists:              errorOf(c.Create(f.ctx, "/a", nil, recipes.Persistent)),
		zk.ErrNotEmpty:                c.Delete(f.ctx, "/a", recipes.AnyVersion),
		zk.ErrNoChildrenForEphemerals: errorOf(c.Lock(f.ctx, child)),
		zk.ErrInvalidACL:              invalid.SetConfig(f.ctx, f.path+"/b", nil),
		zk.ErrInvalidPath:             c.SetConfig(f.ctx, "/\xff", nil),
	} {
		if errors.Unwrap(err) != want { //nolint:errorlint // Callers may compare with ==.
			t.Errorf("got %v, want %v", err, want)
		}
	}
	f.wantError(errorOf(c.Create(f.ctx, "/b", nil, 4)), zk.ErrInvalidFlags)
	f.wantError(errorOf(c.Create(f.ctx, "/", nil, recipes.Sequential)), zk.ErrInvalidPath)
	f.expire(c)
	f.eventually("the ephemeral znode to end", func() bool { return len(f.children("/a")) == 0 })
	f.must(errorOf(c.Get(f.ctx, "/")))
	f.must(c.Delete(f.ctx, "/a", 1))
}

func TestMulti_AllOrNothing(t *testing.T) {
	f := newFixture(t)
	c := f.connectBelowPath()
	results, err := c.Multi(f.ctx, recipes.CreateOp("/a", nil, 0), recipes.SetOp("/a", nil, 0), recipes.CreateOp("/n", nil, recipes.Sequential))
	f.must(err)
	f.wantText([]any{results[0].Path, results[1].Stat.Version, results[2].Path}, "[/a 1 /n0000000001]")

	results, err = c.Multi(f.ctx, recipes.DeleteOp(results[2].Path, 0), recipes.CheckOp("/a", 0), recipes.DeleteOp("/a", 1))
	f.wantError(err, zk.ErrBadVersion)
	f.wantMention(err, `step 2, check "/a"`)
	f.wantText([]error{results[0].Err, results[1].Err, results[2].Err}, "[<nil> zk: version conflict <nil>]")
	f.wantText(len(f.children("")), "2")

	half := recipes.SetOp("/a", make([]byte, 519_900), recipes.AnyVersion)
	f.must(errorOf(c.Multi(f.ctx, half, half)))
	f.wantMention(errorOf(c.Multi(f.ctx, half, half, half)), "the limit is 1040000")
	f.wantError(errorOf(c.Multi(f.ctx, recipes.Op{})), zk.ErrInvalidPath)
}

func TestWrite_IsSentOnce(t *testing.T) {
	withVirtualEnsemble(t, func(e *virtualEnsemble) {
		c := e.clientOf(0, e.leader)
		c.staysDown.Store(true)
		c.loseReplyTo.Store(int32(jute.OpCreate))
		e.wantError(errorOf(c.Create(e.ctx, "/lost", nil, recipes.Sequential)), recipes.ErrOutcomeUnknown)

		brief, cancel := context.WithTimeout(e.ctx, time.Second)
		defer cancel()
		_, err := c.Create(brief, "/unsent", nil, recipes.Persistent)
		if e.wantError(err, context.DeadlineExceeded); errors.Is(err, recipes.ErrOutcomeUnknown) {
			e.Errorf("a write that was never sent: %v", err)
		}
		time.AfterFunc(time.Minute, func() { c.partitioned.Store(false) })
		e.succeeds(c.Create(e.ctx, "/patient", nil, recipes.Persistent))
		e.wantSwept("/", "lost0000000000", "patient", "zookeeper")
	})
}

func TestCounter_AddsOnceDespiteLostReplies(t *testing.T) {
	f := newFixture(t)
	var sums sync.Map
	var wg sync.WaitGroup
	for range 4 {
		c := f.connect()
		wg.Go(func() {
			for range 10 {
				c.loseReplyTo.Store(int32(jute.OpMulti))
				sum, err := c.Add(f.ctx, f.path, 1)
				if _, twice := sums.Swap(sum, true); twice || err != nil {
					t.Errorf("got the sum %d again, or %v", sum, err)
				}
			}
		})
	}
	wg.Wait()
	c := f.connect()
	f.wantMention(errorOf(c.Add(f.ctx, f.path, math.MaxInt64)), "overflows")
	f.wantText(fmt.Sprint(c.Add(f.ctx, f.path, -41)), "-1 <nil>")
	f.wantText(fmt.Sprint(c.Add(f.ctx, f.path, 0)), "-1 <nil>")
	f.wantMention(errorOf(c.Add(f.ctx, f.path, math.MinInt64)), "overflows")
	f.wantText(fmt.Sprint(c.Count(f.ctx, f.path+"-missing")), "0 <nil>")
	f.must(c.SetConfig(f.ctx, f.path, []byte("text")))
	f.wantMention(errorOf(c.Add(f.ctx, f.path, 1)), "not a counter")
	f.awaitChildren(0)
}

func TestSweep_KeepsCountersOnly(t *testing.T) {
	withOperator(t, func(e *virtualEnsemble, operator *zk.Conn) {
		c := e.clientOf(0, e.leader)
		e.succeeds(operator.CreateContainer("/container", []byte{}, zk.FlagContainer, openACL))
		e.succeeds(c.Add(e.ctx, "/container", 1))
		e.succeeds(c.Add(e.ctx, "/counters/a", 1))
		e.must(e.held(c.Acquire(e.ctx, "/semaphores/a", 1)).Release(e.ctx))
		e.must(c.DoubleBarrier(e.ctx, "/barriers/a", 1, nil))
		e.wantSwept("/", "container", "counters", "zookeeper")
	})
}
