//go:build long

package clustertest

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestOldClients_KeepTheTopicSettingsOfKafka3UntilTheUpgrade(t *testing.T) {
	t.Parallel()
	runAsKafka3(t, "", func(t *testing.T, c *Cluster) {
		c.CreateTopic("open", 1, 1, "segment.bytes=10000", "message.format.version=2.8")
		c.CreateTopic("limited", 1, 1, "message.timestamp.difference.max.ms=1000")
		produce := func(topic string, ahead time.Duration, want error) {
			t.Helper()
			r := &kgo.Record{Topic: topic, Timestamp: time.Now().Add(ahead)}
			if err := c.Producer().ProduceSync(t.Context(), r).FirstErr(); !errors.Is(err, want) {
				t.Errorf("a record for %s that is %v ahead gets %v, want %v", topic, ahead, err, want)
			}
		}
		produce("open", 2*time.Hour, nil)
		produce("limited", time.Minute, kerr.InvalidTimestamp)

		upgrade := kmsg.NewPtrUpdateFeaturesRequest()
		upgrade.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{
			{Feature: "metadata.version", MaxVersionLevel: 22, UpgradeType: 1},
		}
		_, err := c.Request(t.Context(), c.Node(2).Addr(), upgrade)
		c.must(err)
		time.Sleep(time.Second)
		produce("open", 2*time.Hour, kerr.InvalidTimestamp)
		produce("limited", time.Minute, nil)
	})
}
