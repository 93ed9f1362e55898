package replica

import (
	"math/rand/v2"
	"testing"
	"time"
)

// victimByScan states the rules of eviction without the cache's orders.
func victimByScan(c *Sessions, now time.Time, size int, privileged bool) *Session {
	var idle, consumer, peer *Session
	for _, s := range c.byID {
		if now.Sub(s.cached.used) > idleLimit && (idle == nil || s.cached.used.Before(idle.cached.used)) {
			idle = s
		}
		isBelow := func(o *Session) bool { return o == nil || s.Len() < o.Len() || s.Len() == o.Len() && s.id < o.id }
		if privileged && !s.privileged && isBelow(consumer) {
			consumer = s
		}
		isOld := s.cached.used.Sub(s.cached.created) > idleLimit
		if isOld && s.privileged == privileged && s.Len() < size && isBelow(peer) {
			peer = s
		}
	}
	for _, s := range []*Session{idle, consumer} {
		if s != nil {
			return s
		}
	}
	return peer
}

func TestSessions_EvictionAgreesWithAScan(t *testing.T) {
	const slots, shard, shards = 12, 3, 7
	for seed := range uint64(30) {
		r := rand.New(rand.NewPCG(seed, 0))
		c, now := NewSessions(shard, shards, seed), t0
		var all []*Session
		for step := range 1000 {
			now = now.Add(time.Duration(1+r.IntN(3000)) * time.Millisecond)
			if len(all) > 0 && r.IntN(8) > 0 {
				i := r.IntN(len(all))
				if s, _ := c.Begin(now, all[i].id, all[i].epoch, false); s == nil {
					all = append(all[:i], all[i+1:]...)
				} else {
					s.Put(SessionPartition{Topic: "t", Partition: r.Int32N(9)})
					s.Forget(PartitionKey{Topic: "t", Partition: r.Int32N(9)})
					c.End(s)
				}
				continue
			}
			s, privileged := filled(1+r.IntN(8)), r.IntN(10) < int(seed%10)
			if c.Len() == slots {
				want := victimByScan(c, now, s.Len(), privileged)
				evicted := c.Evict(now, s.Len(), privileged)
				if evicted != (want != nil) || evicted && c.byID[want.id] != nil {
					t.Fatalf("seed %d, step %d: Evict() = %t; want the victim %+v", seed, step, evicted, want)
				}
				if !evicted {
					continue
				}
			}
			c.Add(now, s, false, privileged)
			all = append(all, s)
			if got := SessionShard(s.ID(), shards); got != shard || s.ID() <= 0 {
				t.Fatalf("the id %d belongs to shard %d; want %d", s.ID(), got, shard)
			}
		}
	}
}

func TestSessions_Evict(t *testing.T) {
	c := NewSessions(0, 1, 1)
	if c.Evict(t0, 9, true) {
		t.Error("an empty shard made room")
	}
	small, big := filled(1), filled(5)
	c.Add(t0, small, false, false)
	c.Add(t0, big, false, false)
	if c.Evict(t0.Add(time.Second), 9, false) {
		t.Error("a consumer evicted a young session")
	}
	later := t0.Add(idleLimit + time.Second)
	for _, s := range []*Session{small, big} {
		c.Begin(later, s.ID(), 1, false)
		c.End(s)
	}
	if c.Evict(later, 1, false) {
		t.Error("a session evicted one of its own size")
	}
	if !c.Evict(later, 2, false) || c.byID[small.ID()] != nil {
		t.Error("a larger session did not evict the smallest old one")
	}
	if !c.Evict(later.Add(2*idleLimit), 1, false) {
		t.Error("an idle session did not make room")
	}
	c.Add(later, filled(9), false, false)
	if !c.Evict(later, 1, true) {
		t.Error("a follower did not evict a consumer's young session")
	}
}

// A refusal that walked through the sessions would meet the nil entries.
func TestGrowth_ARefusedSessionVisitsNoOthers(t *testing.T) {
	for _, slots := range []int{100, 1000} {
		c := NewSessions(0, 1, 1)
		for range slots {
			s := filled(1)
			c.Add(t0, s, false, false)
			c.byID[s.ID()] = nil
		}
		if c.Evict(t0, 2, false) {
			t.Errorf("a consumer evicted one of %d young sessions", slots)
		}
	}
}
