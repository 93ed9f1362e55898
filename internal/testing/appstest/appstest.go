// Package appstest sets and reads the schemas, quotas and share groups of a test cluster.
package appstest

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/appstate"
	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/transfer/apps"
	"github.com/kalda/kalda/internal/transfer/source"
)

// ShareProperties let a single broker serve share groups.
var ShareProperties = []string{
	"share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1",
	"share.coordinator.state.topic.num.partitions=1",
}

// Site is a cluster with the topic t.
type Site struct {
	t       *testing.T
	cluster *clustertest.Cluster
	client  *kgo.Client
}

// On returns the Site of a cluster.
func On(t *testing.T, c *clustertest.Cluster) Site { return Site{t, c, c.Client()} }

func (s Site) must(_ any, err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// Register writes the first version of a subject.
func (s Site) Register(subject string, id int32) {
	topics, err := s.cluster.Admin().ListTopicsWithInternal(s.t.Context())
	s.must(nil, err)
	if !topics.Has(schemalog.Topic) {
		s.cluster.CreateTopic(schemalog.Topic, 1, 1, "cleanup.policy=compact")
	}
	schema := schemalog.Schema{Subject: subject, Version: 1, ID: id, Text: subject}
	record := &kgo.Record{Topic: schemalog.Topic, Key: schema.Record().Key, Value: schema.Record().Value}
	s.must(nil, s.cluster.Producer().ProduceSync(s.t.Context(), record).FirstErr())
}

// Schemas returns the sorted records of _schemas, as ID:TEXT or reserved:ID.
func (s Site) Schemas() string {
	var all []string
	for _, r := range s.cluster.Records(schemalog.Topic, 0) {
		if key, _ := schemalog.DecodeKey(r.Key); key.RetiredID > 0 {
			all = append(all, fmt.Sprint("reserved:", key.RetiredID))
			continue
		}
		schema, err := schemalog.DecodeSchema(r.Value)
		s.must(nil, err)
		all = append(all, fmt.Sprintf("%d:%s", schema.ID, schema.Text))
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

// AddUser creates a SCRAM user.
func (s Site) AddUser(name string) {
	user := kadm.UpsertSCRAM{User: name, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}
	s.must(s.cluster.Admin().AlterUserSCRAMs(s.t.Context(), nil, []kadm.UpsertSCRAM{user}))
}

// SetQuota sets a user's producer_byte_rate, or with nil the default. 0 removes it.
func (s Site) SetQuota(user *string, rate float64) {
	s.must(s.cluster.Admin().AlterClientQuotas(s.t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: user}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: rate, Remove: rate == 0}},
	}}))
}

// SetOnGroup gives a group a setting.
func (s Site) SetOnGroup(group, key, value string) {
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}}
	s.must(req.RequestWith(s.t.Context(), s.client))
}

// Settings returns the sorted quotas and groups' settings, as ENTITY=VALUE.
func (s Site) Settings() string {
	var all []string
	for _, setting := range apps.Read(s.t.Context(), s.client, appstate.State{}, false).Settings {
		all = append(all, setting.Entity.String()+"="+setting.Value)
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

// SetShareOffset moves a share group in partition 0 of t.
func (s Site) SetShareOffset(group string, offset int64) {
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: group}
	req.Topics = []kmsg.AlterShareGroupOffsetsRequestTopic{{
		Topic: "t", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}},
	}}
	s.cluster.Eventually(func(ctx context.Context) error {
		resp, err := req.RequestWith(ctx, s.client)
		if err != nil {
			return err
		}
		code := resp.ErrorCode
		for _, t := range resp.Topics {
			code = cmp.Or(code, t.Partitions[0].ErrorCode)
		}
		return kerr.ErrorForCode(code)
	})
}

// ShareOffsets returns all positions of share groups, as GROUP:OFFSET.
func (s Site) ShareOffsets() string {
	groups, err := source.ShareGroups(s.t.Context(), s.client, nil)
	s.must(nil, err)
	var all []string
	for _, g := range groups {
		for _, o := range g.Offsets {
			all = append(all, fmt.Sprintf("%s:%d", g.Name, o.Offset))
		}
	}
	return strings.Join(all, " ")
}
