//go:build long

package node

import (
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/kerr"
)

// Who dies with records gives them back at once; who only stays silent, when the locks' time is over.
func TestShareFetch_MembersThatDie(t *testing.T) {
	r := mustBoot(t, vfs.NewMem(), "group.share.min.record.lock.duration.ms=1000",
		"group.share.record.lock.duration.ms=1000")
	defer r.end()
	topic := r.shared(6)
	a, b, c := r.sharer("a", topic), r.sharer("b", topic), r.sharer("c", topic)
	a.expect(4, soon, "0-3*1")
	b.expect(1, soon, "4-4*1")
	if err := a.tell(0, 1, 1); err != nil {
		t.Fatal(err)
	}
	c.expect(2, soon, "5-5*1")
	a.r.conn.fail(errors.New("a dies"))
	c.expect(2, soon, "2-3*2")
	if err := c.tell(2, 5, 1, 1, 1, 1); !errors.Is(err, kerr.InvalidRecordState) {
		t.Fatalf("c accepts a record of b's: %v", err)
	}
	if err := errors.Join(c.tell(2, 3, 1), c.tell(5, 5, 1)); err != nil {
		t.Fatal(err)
	}
	c.expect(9, soon, "4-4*2") // b is silent
	if err := b.tell(4, 4, 1); !errors.Is(err, kerr.InvalidRecordState) {
		t.Fatalf("b accepts what it had for too long: %v", err)
	}
}

// While nobody coordinates, acknowledgements fail and can be said again; nothing is forgotten.
func TestShareFetch_CoordinatorGone(t *testing.T) {
	r := mustBoot(t, vfs.NewMem(), append(shareKeys, "share.coordinator.write.timeout.ms=50")...)
	defer r.end()
	a := r.sharer("a", r.shared(4))
	a.expect(2, soon, "0-1*1")
	log := r.n.broker.Partition("__share_group_state", 0)
	r.n.shares.Resign(0, log.LeaderEpoch())
	if err := a.tell(0, 0, 1); !errors.Is(err, kerr.CoordinatorNotAvailable) {
		t.Fatal(err)
	}
	r.n.shares.Lead(0, log.LeaderEpoch()+1, log.Leadership())
	if err := a.tell(0, 1, 1, 2); err != nil {
		t.Fatal(err)
	}
	a.expect(9, soon, "1-1*2", "2-3*1")
}

// storedAsAccepted asks the coordinator whether group g has finished with a record of s-0.
func (r *rig) storedAsAccepted(topic [16]byte, at int64) bool {
	var state *kmsg.ReadShareGroupStateResponseTopicPartition
	await(r.t, "the share group's state", func() bool {
		p := r.n.broker.Partition("s", 0)
		if p == nil {
			return false
		}
		var err error
		state, err = r.shareState(topic, 0, p.LeaderEpoch())
		return err == nil && state.ErrorCode == 0
	})
	for _, b := range state.StateBatches {
		if b.FirstOffset <= at && at <= b.LastOffset {
			return b.DeliveryState == 2
		}
	}
	return at < state.StartOffset
}

// A node that is killed at any file operation, with acknowledgements under way, delivers again what wasn't
// acknowledged, and nothing that was.
func TestShareFetch_KilledAnywhere(t *testing.T) {
	const records = 40
	killed := func(halt int) (known played, ops int, disk *vfs.Mem) {
		disk = emptyDisk(t)
		f := vfstest.NewFaults(disk)
		r := mustBoot(t, f, shareKeys...)
		m := r.sharer("a", r.shared(records))
		before := f.Ops()
		if halt > 0 {
			f.HaltAfter(halt)
		}
		known = m.play()
		ops = f.Ops() - before
		r.kill(f)
		return known, ops, disk.AfterKill()
	}
	_, total, _ := killed(0)
	step := max(total/(8*thorough()), 1)
	for halt := 1; halt < total; halt += step {
		known, _, disk := killed(halt)
		r := mustBoot(t, disk, shareKeys...)
		m := r.sharer("b", r.topicID("s"))
		accepted := known.accepted
		if known.unanswered >= 0 && r.storedAsAccepted(m.topic, known.unanswered) {
			t.Logf("killed after %d operations: accepting %d was stored but not answered", halt, known.unanswered)
			accepted[known.unanswered] = true
		}
		for end := time.Now().Add(soon); len(accepted) < records && time.Now().Before(end); {
			_, got, err := m.fetch(records, 10*time.Millisecond)
			if err != nil {
				t.Fatalf("killed after %d operations: %v", halt, err)
			}
			for _, at := range got {
				if accepted[at] {
					t.Errorf("killed after %d operations: %d was accepted and comes again", halt, at)
				}
				accepted[at] = true
				if err := m.tell(at, at, 1); err != nil {
					t.Fatal(err)
				}
			}
		}
		if _, got, err := m.fetch(records, 0); len(accepted) != records || got != nil || err != nil {
			t.Errorf("killed after %d operations: of %d records came %v, then %v, %v; the state is %s",
				halt, records, slices.Sorted(maps.Keys(accepted)), got, err, r.readShare(m.topic, 0, 99))
		}
		_ = r.end() // what it had to show it has shown
	}
	t.Logf("%d operations, every %d", total, step)
}

// A member that gets more than its quota allows is told to wait, and isn't read before; what it got is its.
func TestShareFetch_Quota(t *testing.T) {
	r := mustBoot(t, vfs.NewMem(), "quota.window.num=2", "quota.window.size.seconds=1")
	defer r.end()
	topic := r.shared(60)
	r.quota("consumer_byte_rate", 1000)
	a := r.sharer("a", topic)
	began, seen := time.Now(), 0
	for a.throttle == 0 && seen < 60 {
		_, at, err := a.fetch(60, soon)
		if err != nil {
			t.Fatal(err)
		}
		if seen += len(at); len(at) == 0 {
			t.Fatal("told to wait instead of given records")
		}
		began = time.Now()
	}
	if a.throttle == 0 {
		t.Fatal("never told to wait")
	}
	if err := a.tell(0, 0, 1); err != nil {
		t.Fatal(err)
	}
	if waited := time.Since(began); waited < a.throttle-50*time.Millisecond {
		t.Errorf("read again after %v, told to wait %v", waited, a.throttle)
	}
}
