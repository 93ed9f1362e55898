package fetchsession

import (
	"bytes"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/obs"
)

var t0 = time.Unix(1_700_000_000, 0)

func newCache(slots int) (*Cache, *bytes.Buffer) {
	c, log := new(Cache), new(bytes.Buffer)
	c.Init(slots, new(obs.Gauge), slog.New(slog.NewTextHandler(log, nil)))
	return c, log
}

// create returns a new session of one partition, or nil if it is refused.
func create(c *Cache, now time.Time, follower bool) *replica.Session {
	s := new(replica.Session)
	s.Put(replica.SessionPartition{})
	if !c.Create(now, s, false, follower) {
		return nil
	}
	c.End(s)
	return s
}

func TestCache_GrantsExactlyItsSlots(t *testing.T) {
	for _, slots := range []int{0, 1, 33, 1000, 10_000} {
		c, _ := newCache(slots)
		var wg sync.WaitGroup
		for range 4 {
			wg.Go(func() {
				for range slots/2 + 1 {
					create(c, t0, false)
				}
			})
		}
		wg.Wait()
		held := 0
		for i := range c.shards {
			held += c.shards[i].sessions.Len()
		}
		if held != slots || c.size.Load() != int64(slots) {
			t.Errorf("the cache holds %d sessions and reports %d; want %d", held, c.size.Load(), slots)
		}
	}
}

func TestCache_AnyShardCanUseAFreedSlot(t *testing.T) {
	c, _ := newCache(100)
	var all []*replica.Session
	for range 100 {
		all = append(all, create(c, t0, false))
	}
	c.Close(all[0].ID())
	c.Close(all[0].ID())
	c.Close(-7)
	emptied, _ := c.Begin(t0, all[1].ID(), 1, false)
	emptied.Forget(replica.PartitionKey{})
	c.End(emptied)
	for i, want := range []bool{true, true, false} {
		if got := create(c, t0, false) != nil; got != want {
			t.Errorf("Create() number %d after two sessions ended = %t; want %t", i, got, want)
		}
	}
	if s := create(c, t0, true); s == nil || c.size.Load() != 100 {
		t.Errorf("a follower got %v, and the cache reports %d sessions; want a session and 100", s, c.size.Load())
	}
}

func TestCache_AFetchTakesOnlyTheLockOfItsShard(t *testing.T) {
	c, _ := newCache(1000)
	first, second := create(c, t0, false), create(c, t0, false)
	c.shardOf(first.ID()).mu.Lock()
	if _, code := c.Begin(t0, second.ID(), 1, false); code != kerr.None {
		t.Fatalf("Begin() = %v; want no error", code)
	}
	c.End(second)
}

func TestCache_WarnsOfRefusalsAtIntervals(t *testing.T) {
	for slots, want := range map[int]int{0: 0, 1: 2} {
		c, log := newCache(slots)
		for _, now := range []time.Time{t0, t0.Add(warningInterval)} {
			for range 50 {
				create(c, now, false)
			}
		}
		if got := strings.Count(log.String(), "max.incremental.fetch.session.cache.slots"); got != want {
			t.Errorf("with %d slots the log names the setting %d times; want %d", slots, got, want)
		}
		soon, later := c.RefusedLately(t0.Add(2*warningInterval)), c.RefusedLately(t0.Add(3*warningInterval))
		if soon != (want > 0) || later {
			t.Errorf("with %d slots RefusedLately() = %v, and later %v; want %v and false", slots, soon, later, want > 0)
		}
	}
}
