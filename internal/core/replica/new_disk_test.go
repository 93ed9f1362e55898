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
