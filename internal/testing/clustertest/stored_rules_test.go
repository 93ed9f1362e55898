//go:build long

package clustertest

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestStoredTopicRules_ApplyWithoutARestart(t *testing.T) {
	for _, config := range []Config{{Controllers: 1, Brokers: 2}, {ZooKeepers: 1, Brokers: 2}} {
		config.Properties = []string{"kalda.topic.rules.max.partitions=4"}
		t.Run(fmt.Sprint(config.ZooKeepers, " ZooKeepers"), func(t *testing.T) {
			Run(t, config, checkStoredTopicRules)
		})
	}
}

func checkStoredTopicRules(t *testing.T, c *Cluster) {
	expect := func(what string, err, want error) {
		t.Helper()
		if !errors.Is(err, want) {
			t.Fatalf("%s: %v; want %v", what, err, want)
		}
	}
	alter := func(op kadm.IncrementalOp, rule, value string) error {
		change := kadm.AlterConfig{Op: op, Name: "kalda.topic.rules." + rule, Value: &value}
		results, err := c.Admin().AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{change})
		if err != nil {
			return err
		}
		return results[0].Err
	}
	c.CreateTopic("kept", 1, 2)
	expect("storing a looser rule", alter(kadm.SetConfig, "max.partitions", "5"), kerr.InvalidRequest)
	expect("storing an invalid rule", alter(kadm.SetConfig, "name.pattern", "("), kerr.InvalidRequest)
	expect("storing a limit", alter(kadm.SetConfig, "max.partitions", "2"), nil)
	expect("storing a pattern", alter(kadm.SetConfig, "protected.pattern", "k[a-z]{1,30}"), nil)

	_, err := c.Admin().CreateTopic(t.Context(), 3, 1, nil, "wide")
	expect("creating 3 partitions", err, kerr.PolicyViolation)
	grown, err := c.Admin().UpdatePartitions(t.Context(), 3, "kept")
	expect("growing to 3 partitions", errors.Join(err, grown.Error()), kerr.PolicyViolation)
	_, err = c.Admin().DeleteTopic(t.Context(), "kept")
	expect("deleting a protected topic", err, kerr.PolicyViolation)

	expect("deleting the limit", alter(kadm.DeleteConfig, "max.partitions", ""), nil)
	_, err = c.Admin().CreateTopic(t.Context(), 5, 1, nil, "wide")
	expect("creating more partitions than the file allows", err, kerr.PolicyViolation)
	c.CreateTopic("wide", 3, 1)
}
