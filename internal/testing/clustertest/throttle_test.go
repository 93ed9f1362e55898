package clustertest

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// The quota alone would let a second's bytes through at once.
func TestAThrottledCopyIsEvenAndReachesItsRate(t *testing.T) {
	Run(t, threeBrokers, func(t *testing.T, c *Cluster) {
		const batchBytes, batches = 1_000_000, 30 // A fetch brings one batch, and the rate allows ten a second.
		c.CreateTopicOn("t", []int32{2}, "follower.replication.throttled.replicas=*")
		for range batches {
			produceOnce(t, c.Node(2), 1, strings.Repeat("x", batchBytes))
		}
		admin, rate := c.Admin(), kadm.AlterConfig{Name: "follower.replication.throttled.rate", Value: new("10485760")}
		admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{rate}, 3)
		admin.AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"t": {0: {2, 3}}})
		copied := 0
		for range batches + 5 {
			time.Sleep(100 * time.Millisecond)
			data, _ := c.Node(3).Segments("t", 0)
			if n := len(data)/batchBytes - copied; n > 2 {
				t.Fatalf("%d batches were copied within 100 ms", n)
			}
			copied = len(data) / batchBytes
		}
		if copied != batches {
			t.Fatalf("%d of %d batches were copied", copied, batches)
		}
	})
}
