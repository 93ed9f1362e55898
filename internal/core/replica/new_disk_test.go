package replica

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
)

// brokersOnDisk registers every broker with one directory.
type brokersOnDisk meta.UUID

func (dir brokersOnDisk) Broker(id meta.NodeID) *meta.Broker {
	return &meta.Broker{ID: id, LogDirs: []meta.UUID{meta.UUID(dir)}}
}

func TestReplicaOnANewDiskJoinsOnceItsDirectoryIsRecorded(t *testing.T) {
	replaced, current := meta.UUID{1}, meta.UUID{2}
	v := &View{Now: time.Unix(1, 0), Brokers: brokersOnDisk(current)}
	for recorded, joins := range map[meta.UUID]bool{
		replaced: false, meta.DirLost: false, current: true, meta.DirUnassigned: true,
	} {
		l := NewLeader(v.Now, &meta.Partition{
			Leader: 1, Replicas: []meta.NodeID{1, 2}, ISR: []meta.NodeID{1}, Dirs: []meta.UUID{current, recorded},
		}, 0)
		l.OnFetch(v, FollowerFetch{Replica: 2})
		if change := l.PlanISR(v); change.has(2) != joins {
			t.Errorf("recorded in %v: planned %+v", recorded, change)
		}
	}
}

func TestWritesWaitForAFailedDirectoryOnlyWhileItsReplicaIsInTheISR(t *testing.T) {
	failed, online := meta.UUID{1}, meta.UUID{2}
	for _, test := range []struct {
		dir   meta.UUID
		isr   []meta.NodeID
		waits bool
	}{
		{failed, []meta.NodeID{1}, false},
		{meta.DirLost, []meta.NodeID{1}, false},
		{failed, []meta.NodeID{1, 2}, true},
		{online, []meta.NodeID{1}, true},
	} {
		v := &View{Now: time.Unix(1, 0), Brokers: brokersOnDisk(online), MaxLag: time.Minute}
		l := NewLeader(v.Now, &meta.Partition{
			Leader: 1, Replicas: []meta.NodeID{1, 2}, ISR: test.isr, Dirs: []meta.UUID{online, test.dir},
		}, 0)
		l.OnFetch(v, FollowerFetch{Replica: 2})
		v.LogEnd = 1
		if committed := l.HighWatermark(v); (committed == 0) != test.waits {
			t.Errorf("%+v: the high watermark is %d", test, committed)
		}
	}
}
