//go:build long

package web_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/query/kafkaquery"
	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/web/laghistory"
)

func TestTopicGraphCoversEveryBroker(t *testing.T) {
	c := startCluster(t, clustertest.Config{Controllers: 1, Brokers: 2})
	c.CreateTopicOn("t", []int32{2, 3})
	for _, n := range c.Nodes {
		c.Produce("t", 0, "a", "b", "c")
		visit(t, n).expect("/topics/t", `Records in (0\.[1-9]|[1-9]).* broker 2 broker 3 Partitions`, "The graphs lack")
	}
	pastAboveZero := regexp.MustCompile(`<polyline points="[^"]*,\d?\d\.\d [^"]`)
	c.Eventually(func(context.Context) error {
		if _, page := visit(t, c.Node(1)).fetch("/topics/t"); !pastAboveZero.MatchString(page) {
			return errors.New("the graphs have no traffic in the past")
		}
		return nil
	})
	c.Node(3).Stop()
	visit(t, c.Node(1)).expect("/topics/t", `The graphs lack the share of broker 3\.`)
}

func TestLagGraphShowsOnlyTheUsersTopics(t *testing.T) {
	c := startWithACLs(t, clustertest.Config{Controllers: 1, Brokers: 1})
	for topic, values := range map[string][]string{"orders": {"a", "b"}, "salaries": {"a", "b", "c", "d", "e"}} {
		c.CreateTopic(topic, 1, 1)
		c.Produce(topic, 0, values...)
		commit(c, topic, map[string]int64{"g": 0})
	}
	grant(t, c, kadm.NewACLs().Topics("orders").Groups("g"), "alice", "*", kadm.OpDescribe)
	admin, alice := visit(t, c.Node(2)).as("node", "n"), visit(t, c.Node(2)).as("alice", "a")
	const path = "/group?name=g"
	admin.expect(path, `Lag, records 7 8 4 0 .* orders salaries The graphs begin`)
	c.Eventually(func(context.Context) error { // Wait for a sample with the lag of both topics.
		if _, page := admin.fetch(path); !strings.Contains(page, "560.0,12.5 600.0,12.5") {
			return errors.New(page)
		}
		return nil
	})
	commit(c, "orders", map[string]int64{"g": 2})
	commit(c, "salaries", map[string]int64{"g": 5})
	admin.expect(path, `Lag, records 0 8 4 0 `) // The axis still fits the past.
	alice.expect(path, `Lag, records 0 3 1.5 0 `, "salaries")
}

// newPool returns the queries of a console whose only broker is node 1.
func newPool(t *testing.T, c *clustertest.Cluster, image func() *meta.Image) *kafkaquery.Pool {
	pool := kafkaquery.New(kafkaquery.Config{
		Image: image, Self: 1, Network: c.Net.Host(clustertest.ClientHost),
		Addr: func(meta.NodeID) (string, error) { return c.Node(1).Addr(), nil },
	})
	t.Cleanup(pool.Close)
	return pool
}

// A visitor who sees only a part of a group can have it watched, however wide it is.
func TestLagSamplesOfAWideGroupReadNoRecords(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1})
	c.CreateTopic("t", 1, 1)
	c.Produce("t", 0, "a")
	commit(c, "t", map[string]int64{"narrow": 0, "wide": 0})
	for _, topic := range []string{"a", "b", "c", "d", "e"} {
		c.CreateTopic(topic, laghistory.MaxPartitions/5, 1)
		commit(c, topic, map[string]int64{"wide": 0})
	}
	sample := laghistory.FromCluster(newPool(t, c, c.Node(1).Server().Image).AsNode())
	for group, wantAge := range map[string]bool{"narrow": true, "wide": false} {
		var got laghistory.Sample
		c.Eventually(func(ctx context.Context) error {
			if got = sample(ctx, group, "classic")["t"]; got.Records != 1 {
				return fmt.Errorf("the sample of %s is %+v; want a lag of 1", group, got)
			}
			return nil
		})
		if hasAge := got.Age != kafkaquery.Unknown; hasAge != wantAge {
			t.Errorf("the sample of %s is %+v; want it to have an age: %v", group, got, wantAge)
		}
	}
}
