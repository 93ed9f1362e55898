package clustertest

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// The balancer reads from broker 2, whose stalled directory keeps it from learning that broker 5 is fenced.
func TestTheBalancerLeavesAReaderWithOutdatedMetadata(t *testing.T) {
	Run(t, withBalancer(Config{Controllers: 1, Brokers: 4}), func(t *testing.T, c *Cluster) {
		for topic, broker := range map[string]int32{"old": 2, "a": 3, "b": 4, "c": 5} {
			c.CreateTopicOn(topic, []int32{broker})
			c.Produce(topic, 0, "x")
		}
		time.Sleep(20 * time.Second)
		resume := make(chan struct{})
		defer close(resume)
		c.Node(2).Faults().Fail(vfs.OpRename, "/old-0", 1, vfs.Fault{Until: resume, Forever: true})
		_, err := c.Node(3).Request(t.Context(), &kmsg.DeleteTopicsRequest{
			TimeoutMillis: 5000, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: new("old")}},
		})
		c.must(err)
		time.Sleep(2 * time.Second)
		c.Node(5).Kill()
		if time.Sleep(5 * time.Minute); c.logged("counts as dead") == 0 {
			t.Error("broker 5 does not count as dead")
		}
	})
}
