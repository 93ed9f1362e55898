//go:build long

package web_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

func createMirror(c *clustertest.Cluster, topic string, restore bool) {
	source := tags.MirrorSource{Restore: restore, Cluster: "<i>far</i>", Topic: "original"}
	c.CreateTopic(topic, 1, 1, tags.MirrorKey+"="+tags.MirrorSetting{State: tags.Mirroring, Source: source}.String())
}

// reportStop writes the status of a mirror that has stopped a partition.
func reportStop(t *testing.T, c *clustertest.Cluster, topic string) {
	c.CreateTopic(mirrorlog.Topic, 1, 1)
	topics, err := c.Admin().ListTopics(t.Context(), topic)
	check(t, err)
	now := time.Now()
	status := mirrorlog.Status{
		TopicID: topics[topic].ID, Time: now, CaughtUp: now.Add(-time.Minute), Lag: 42,
		Stopped: 1, Cause: "partition 0: <b>lost</b>",
	}
	record := &kgo.Record{Topic: mirrorlog.Topic, Key: []byte(topic), Value: status.Encode()}
	check(t, c.Producer().ProduceSync(t.Context(), record).FirstErr())
}

func TestMirrorPages(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1}, "kalda.console.actions=loopback")
	c.CreateTopic("ordinary", 1, 1)
	createMirror(c, "orders", false)
	createMirror(c, "restored", true)
	v := visit(t, c.Node(1))
	v.expect("/", `mirror-not-running .* orders.* restore-unfinished .* restored`)
	v.expect("/topics/ordinary", `Produce`, "Read-only")
	v.expect("/topics/restored", `restore unfinished Source a backup of topic original`, "Produce")

	reportStop(t, c, "orders")
	v.expect("/topics/orders", `mirror: stopped Source topic original of cluster <i>far</i> `+
		`Lag 42 offsets, 60 s .* 1 partition. Partition 0: <b>lost</b>`, "Produce")
	v.expect("/topics/orders/produce", `^409 .* promoted`)
	v.expect("/topics?unhealthy=1", `orders in sync mirror: stopped lag 42 .* restored`, "ordinary")
	v.expect("/", `mirror-stopped .* <b>lost</b>`)
	v.expect("/metrics", `kalda_health_finding{finding="mirror-stopped",[^}]*severity="error"} 1`)
}

func TestMirrorPagesObeyACLs(t *testing.T) {
	ca := certtest.NewCA(t)
	c := startSecured(t, ca)
	createMirror(c, "orders", false)
	createMirror(c, "hidden-topic", false)
	reportStop(t, c, "orders")
	_, err := c.Admin().CreateACLs(t.Context(), kadm.NewACLs().Allow("User:alice").AllowHosts("127.0.0.1").
		Topics("orders").Clusters().ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpDescribe))
	check(t, err)
	v := visit(t, c.Node(2))
	v.tls = clientTLS(t, ca, certs.Store{})
	for path, pattern := range map[string]string{
		"/":              `mirror-stopped .* orders.* mirror-not-running .* TOPIC`,
		"/topics":        `mirror: stopped lag 42`,
		"/topics/orders": `mirror: stopped Lag 42`,
	} {
		v.as("alice", "a").expect(path, pattern, "hidden-", "original", "<b>lost")
	}
	v.as("node", "n").expect("/topics/orders", `original .*<b>lost`)
}
