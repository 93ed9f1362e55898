//go:build long

package clustertest

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/zkclient"
)

// storeBrokerDefaults writes the znode of the cluster's dynamic defaults, and its notification.
func storeBrokerDefaults(c *Cluster, body string) {
	ctx, s := c.t.Context(), c.ZooKeeperSession()
	entity := znode.Entity{Type: znode.Brokers, Name: znode.DefaultName}
	c.must(s.EnsurePath(ctx, entity.Path(), znode.DefaultACL(entity.Path(), false)))
	_, err := s.Set(ctx, entity.Path(), []byte(body), zkclient.AnyVersion)
	c.must(err)
	_, err = s.Create(ctx, zkclient.Node{
		Path: znode.ConfigChangePrefix, ACL: znode.DefaultACL(znode.ConfigChangePrefix, false), Flags: 2,
		Data: znode.EncodeConfigChange(entity),
	})
	c.must(err)
	time.Sleep(time.Second)
}

// Apache's controllers and `kafka-configs --zookeeper` store this value, and its brokers do not apply it.
func TestUnusableRetention_StoredDefaultOfZeroDeletesNothing(t *testing.T) {
	t.Parallel()
	runWithMetadataStore(t, func(t *testing.T, c *Cluster, store metadataStore, _ []*Node) {
		c.Produce("t", 0, "a")
		if len(c.ZooKeepers) > 0 {
			storeBrokerDefaults(c, `{"version":1,"config":{"log.retention.ms":"0"}}`)
		} else {
			store.stop()
			injectMetadata(c, c.Nodes[0],
				&record.Config{ResourceType: int8(meta.ConfigBroker), Name: "log.retention.ms", Value: new("0")})
			store.start()
		}
		time.Sleep(6 * time.Minute)
		wantValues(t, c.Consume("t", 0), "a")
	})
}

// The topic is compacted by the file's default, so its retention.ms has no effect.
func TestUnusableRetention_MalformedDefaultsDoNotSelectDeletion(t *testing.T) {
	t.Parallel()
	config := Config{ZooKeepers: 1, Brokers: 1, Properties: []string{"log.cleanup.policy=compact"}}
	Run(t, config, func(t *testing.T, c *Cluster) {
		c.CreateTopic("t", 1, 1, "retention.ms=1000")
		produceWithKey(c, "a")
		time.Sleep(6 * time.Minute)
		wantValues(t, c.Consume("t", 0), "a")
		storeBrokerDefaults(c, `{"version":1,"config":{"num.io.threads":16}}`)
		time.Sleep(6 * time.Minute)
		wantValues(t, c.Consume("t", 0), "a")
	})
}

func TestUnusableRetention_MalformedDefaultsStopCompaction(t *testing.T) {
	t.Parallel()
	Run(t, Config{ZooKeepers: 1, Brokers: 1}, func(t *testing.T, c *Cluster) {
		const body = `{"version":1,"config":{"log.cleaner.min.compaction.lag.ms":"2592000000"%s}}`
		storeBrokerDefaults(c, fmt.Sprintf(body, ""))
		c.CreateTopic("t", 1, 1, "cleanup.policy=compact", "segment.ms=500")
		for _, value := range []string{"a", "b", "c"} {
			produceWithKey(c, value)
			time.Sleep(time.Minute)
		}
		wantValues(t, c.Consume("t", 0), "a", "b", "c")
		storeBrokerDefaults(c, fmt.Sprintf(body, ","))
		c.Nodes[0].Stop()
		c.Start()
		time.Sleep(6 * time.Minute)
		wantValues(t, c.Consume("t", 0), "a", "b", "c")
	})
}

func produceWithKey(c *Cluster, value string) {
	r := &kgo.Record{Topic: "t", Key: []byte("k"), Value: []byte(value)}
	c.must(c.Client().ProduceSync(c.t.Context(), r).FirstErr())
}

// The topic's replicas may be on Apache's brokers, and a throttled reassignment may be taking them there.
func TestTieredTopic_ConfigCanBeChanged(t *testing.T) {
	t.Parallel()
	runWithMetadataStore(t, func(t *testing.T, c *Cluster, _ metadataStore, _ []*Node) {
		setUncheckedConfig(c, "t", "remote.storage.enable", "true")
		time.Sleep(10 * time.Second)
		for _, change := range []struct {
			key, value string
			valid      bool
		}{
			{"retention.ms", "31536000000", true},
			{"leader.replication.throttled.replicas", "*", true},
			{"cleanup.policy", "compact", false},
			{"local.retention.ms", "31536000001", false},
		} {
			altered, err := c.Admin().AlterTopicConfigs(t.Context(),
				[]kadm.AlterConfig{{Name: change.key, Value: &change.value}}, "t")
			c.must(err)
			if a := altered[0]; (a.Err == nil) != change.valid {
				t.Errorf("%s=%s gave %v: %s", change.key, change.value, a.Err, a.ErrMessage)
			}
		}
	})
}
