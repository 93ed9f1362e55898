//go:build long

package clustertest

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestAudit_LogsEachDeletionOnce(t *testing.T) {
	for _, config := range []Config{{Controllers: 1, Brokers: 2}, {ZooKeepers: 1, Brokers: 2}} {
		var done, refused atomic.Int32
		config.Properties = []string{"kalda.topic.rules.protected.pattern=kept"}
		config.OnLog = func(line string) {
			switch {
			case strings.Contains(line, "DeleteTopics resource=Topic:gone result=done"):
				done.Add(1)
			case strings.Contains(line, "DeleteTopics resource=Topic:kept result=refused"):
				refused.Add(1)
			}
		}
		t.Run(fmt.Sprint(config.ZooKeepers, " ZooKeepers"), func(t *testing.T) {
			Run(t, config, func(t *testing.T, c *Cluster) {
				c.CreateTopic("gone", 1, 2)
				c.CreateTopic("kept", 1, 2)
				results, err := c.Admin().DeleteTopics(t.Context(), "gone", "kept")
				if err != nil || !errors.Is(results["kept"].Err, kerr.PolicyViolation) {
					t.Fatal(results, err)
				}
				if done.Load() != 1 || refused.Load() != 1 {
					t.Errorf("%d lines for the deletion, and %d for the refusal", done.Load(), refused.Load())
				}
			})
		})
	}
}
