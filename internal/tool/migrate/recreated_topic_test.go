//go:build long

package migrate

import (
	"errors"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/znode"
)

// Under KRaft a topic is recreated with fewer partitions. After the rollback, kafka-topics --zookeeper adds
// one. The controller must not mistake that for a partition whose state was deleted.
func TestTopicThatWasRecreatedUnderKRaftCanGrow(t *testing.T) {
	withStoppedCluster(t, 3, func(f fixture) {
		for _, n := range f.Nodes {
			f.configure(n, "inter.broker.protocol.version=2.8")
		}
		f.start(zooKeeperFile)
		f.CreateTopic("u", 2, 2)
		f.stop()
		f.convert(options{controllersOption: quorum}, f.Nodes...)
		f.start(kraftFile)
		deleted, err := f.Admin().DeleteTopic(f.t.Context(), "u")
		f.must(errors.Join(err, deleted.Err))
		time.Sleep(time.Second)
		f.CreateTopic("u", 1, 2)
		f.Produce("u", 0, "a")
		f.stop()
		f.convert(rollbackOptions, f.Nodes...)
		f.start(zooKeeperFile)

		a, err := znode.DecodeAssignment(f.tree()[znode.TopicPath("u")].Data)
		f.must(err)
		a.Partitions[1] = []meta.NodeID{1, 2}
		f.putZnode(znode.TopicPath("u"), a.Encode())
		time.Sleep(5 * time.Second)
		f.AwaitISR("u", 1, 1, 2)
		f.expectValues("u", "a")
	})
}
