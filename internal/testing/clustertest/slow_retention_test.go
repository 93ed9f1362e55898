//go:build long

package clustertest

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/kerr"
)

func TestFollowerReplicatesOtherTopicsWhileItSavesALogStart(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *Cluster) {
		for _, topic := range []string{"t", "old"} {
			c.CreateTopicOn(topic, []int32{2, 3}, "min.insync.replicas=2")
			c.Produce(topic, 0, "a", "b")
		}
		resume, deleted := make(chan struct{}), make(chan struct{})
		release := sync.OnceFunc(func() { close(resume) })
		defer release()
		faults := c.Node(3).Faults()
		faults.Fail(vfstest.OpRename, "log-start-offset-checkpoint", 1, vfstest.Fault{Until: resume})
		go func() {
			defer close(deleted)
			results, err := c.Admin().DeleteRecords(context.Background(), kadm.Offsets{"old": {0: {At: 1}}})
			if err != nil || results["old"][0].Err != nil {
				t.Errorf("DeleteRecords: %v, %v", results, err)
			}
		}()
		for len(faults.Hits()) == 0 && !closed(deleted) {
			time.Sleep(time.Millisecond)
		}
		if code := produceOnce(t, c.Node(2), -1, "c"); code != kerr.None {
			t.Errorf("the write to the other topic: %v", code)
		}
		if closed(deleted) {
			t.Error("DeleteRecords was acknowledged before the follower had saved the start")
		}
		release()
		<-deleted
	})
}
