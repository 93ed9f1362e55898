//go:build long

package migrate

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/znode"
)

// Apache's controller leaves these znodes if it is asked to reassign a partition that never had a leader.
func TestReassignedPartitionWithoutStateGetsALeader(t *testing.T) {
	withStoppedCluster(t, 3, func(f fixture) {
		f.putZnode(znode.TopicPath("u"), znode.Assignment{
			TopicID:    meta.UUID{7},
			Partitions: map[int32][]meta.NodeID{0: {1, 2}},
			Adding:     map[int32][]meta.NodeID{0: {1}},
			Removing:   map[int32][]meta.NodeID{0: {2}},
		}.Encode())
		if err := f.run(f.Node(1), options{controllersOption: quorum}); err != nil {
			f.start(zooKeeperFile)
			time.Sleep(time.Minute)
			_, err := f.Admin().ElectLeaders(f.t.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{"u": {0: {}}})
			f.must(err)
			f.AwaitISR("u", 0, 1)
			f.stop()
		}
		f.convert(options{controllersOption: quorum}, f.Nodes...)
		f.start(kraftFile)
		f.AwaitISR("u", 0, 1)
		f.Produce("u", 0, "a")
	})
}
