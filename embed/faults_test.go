package embed_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/embed"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/zkclient"
)

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func TestDropReply_Kafka(t *testing.T) {
	c := embed.Kafka(t, embed.Nodes(3), embed.Faults(), embed.TLS(), embed.User("app", "x"))
	fetch, err := c.DropReply("Fetch")
	must(t, err)
	for copies, opts := range map[int64][]kgo.Opt{1: nil, 2: {kgo.DisableIdempotentWrite()}} {
		topic := fmt.Sprint("t", copies)
		must(t, c.CreateTopic(deadline(t), topic, 1))
		client := clientOf(t, c, "app", opts...)
		must(t, client.ProduceSync(deadline(t), &kgo.Record{Topic: topic}).FirstErr())
		dropped, err := c.DropReply("produce")
		must(t, err)
		record, err := client.ProduceSync(deadline(t), &kgo.Record{Topic: topic}).First()
		must(t, err)
		if !isClosed(dropped) || record.Offset != copies {
			t.Errorf("dropped: %t; the retry has offset %d, want %d", isClosed(dropped), record.Offset, copies)
		}
	}
	if isClosed(fetch) {
		t.Error("the reply to a node's fetch was dropped")
	}
}

func TestDropReply_ZooKeeper(t *testing.T) {
	c := embed.ZooKeeper(t, embed.Nodes(3), embed.Faults(), embed.TLS(), embed.User("app", "x"))
	session := sessionOf(t, settingsOf(t, c, "app"))
	dropped, err := c.DropReply("setData")
	must(t, err)
	if _, err := session.Set(deadline(t), "/", []byte("a"), 0); !zkclient.IsUnknownOutcome(err) || !isClosed(dropped) {
		t.Fatalf("the write: %v; dropped: %t", err, isClosed(dropped))
	}
	if _, err := session.Set(deadline(t), "/", []byte("a"), 0); zkclient.CodeOf(err) != jute.BadVersion {
		t.Errorf("the retry: %v, want a bad version", err)
	}
}

// A broker that waited for ZooKeeper would outlast the test's deadline.
func TestKill_CutOffBrokerInZooKeeperMode(t *testing.T) {
	c := embed.Kafka(t, embed.Faults(), embed.ZooKeeperMode(settingsOf(t, embed.ZooKeeper(t), "")),
		embed.Set("zookeeper.session.timeout.ms", "300000"))
	ctx := deadline(t)
	must(t, c.CutOff())
	must(t, c.Kill())
	must(t, ctx.Err())
}

func TestFaults_Errors(t *testing.T) {
	c, ctx := embed.Kafka(t, embed.Faults()), deadline(t)
	_, unknownRequest := c.DropReply("Unknown")
	must(t, c.CutOff(1))
	_, noLeader := c.Leader(ctx)
	must(t, c.Stop(ctx))
	for want, err := range map[string]error{
		"without the option Faults":    embed.ZooKeeper(t).CutOff(1),
		"is not the name of a request": unknownRequest,
		"are running and not cut off":  noLeader,
		"call Heal first":              c.Start(ctx),
		"there is no node 2":           c.Heal(2),
		"is negative":                  c.Delay(-1),
	} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
