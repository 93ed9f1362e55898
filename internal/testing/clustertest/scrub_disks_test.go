//go:build long

package clustertest

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

// Each directory of a follower has a log with damage well after its first MiB. The two share the rate, so each
// pauses for two minutes after that MiB. One scrub for both would reach the first damage after one minute.
func TestScrub_DirectoriesAreVerifiedSideBySide(t *testing.T) {
	t.Parallel()
	config := Config{
		Controllers: 1, Brokers: 2, Stopped: true, Properties: []string{"kalda.log.scrub.bytes.per.second=20000"},
	}
	Run(t, config, func(t *testing.T, c *Cluster) {
		follower := c.Node(3)
		follower.Properties = append(follower.Properties, "log.dirs=/one,/two", "metadata.log.dir=/metadata")
		c.Start(c.Nodes...)
		incompressible := make([]byte, 600_000)
		_, _ = rand.NewChaCha8([32]byte{}).Read(incompressible)
		large := string(incompressible)
		for _, topic := range []string{"a", "b"} {
			c.CreateTopicOn(topic, []int32{2, 3})
			for _, value := range []string{large, large, large, "damaged", "last"} {
				c.Produce(topic, 0, value)
			}
		}
		for _, folder := range []string{"/one/a-0", "/two/b-0"} {
			editSegment(t, follower, folder+"/00000000000000000000.log", corruptText("damaged"))
		}
		for _, want := range []int{0, 2} {
			time.Sleep(100 * time.Second)
			if got := strings.Count(follower.Log(), "repaired damaged records"); got != want {
				t.Fatalf("the follower has repaired %d logs; want %d", got, want)
			}
		}
	})
}
