//go:build processes

package migration

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/test/cluster"
	"github.com/kalda/kalda/test/launch"
)

// inventory is what a cluster holds, as its clients see it.
type inventory struct {
	facts         []string // sorted; each begins with its kind
	newProducerID int64
}

func (c *inventory) add(words ...any) { c.facts = append(c.facts, fmt.Sprintln(words...)) }

// follows checks that nothing was lost, changed or added since an earlier inventory.
func (c *inventory) follows(before inventory) error {
	err := c.sameFacts(before)
	if c.newProducerID <= before.newProducerID {
		err = errors.Join(err, fmt.Errorf("producer id %d after %d", c.newProducerID, before.newProducerID))
	}
	return err
}

func (c *inventory) sameFacts(before inventory) error {
	var differences []string
	compare := func(label string, these, those []string) {
		for _, fact := range these {
			if _, found := slices.BinarySearch(those, fact); !found && len(differences) < 20 {
				differences = append(differences, label+fact)
			}
		}
	}
	compare("lost: ", before.facts, c.facts)
	compare("new: ", c.facts, before.facts)
	if len(differences) > 0 {
		return errors.New(strings.Join(differences, ""))
	}
	return nil
}

// addMetadata creates one thing of each kind that a conversion must keep. takeInventory finds a refused one.
func addMetadata(w *cluster.Workload, name string) error {
	return w.Nodes[0].WithClient(func(_ context.Context, client *kgo.Client) error {
		// On a busy machine, Apache's broker takes longer to encrypt a password than WithClient allows.
		ctx, cancel := context.WithTimeout(w.Env.Ctx, launch.WaitLimit/4)
		defer cancel()
		admin, user := kadm.NewClient(client), "CN="+name+" user*"
		var errs [6]error
		topicConfigs := map[string]*string{"cleanup.policy": new("compact"), "retention.ms": new("86400000")}
		if _, err := admin.CreateTopic(ctx, 1, cluster.Size, topicConfigs, name); !errors.Is(err, kerr.TopicAlreadyExists) {
			errs[0] = err
		}
		_, errs[1] = admin.AlterBrokerConfigs(ctx,
			[]kadm.AlterConfig{{Name: "log.retention.ms", Value: new(fmt.Sprint(len(name), "00000000"))}})
		_, errs[2] = admin.AlterBrokerConfigs(ctx,
			[]kadm.AlterConfig{{Name: "listener.name." + name + ".ssl.key.password", Value: new("pässword")}}, 2)
		_, errs[3] = admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &user}, {Type: "client-id"}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 2e7}, {Key: "request_percentage", Value: 12.5}},
		}})
		_, errs[4] = admin.AlterUserSCRAMs(ctx, nil,
			[]kadm.UpsertSCRAM{{User: name, Mechanism: kadm.ScramSha512, Iterations: 4100, Password: name}})
		_, errs[5] = admin.CreateACLs(ctx, kadm.NewACLs().Topics(name).TransactionalIDs(name).Allow("User:"+user).
			Operations(kadm.OpWrite).ResourcePatternType(kadm.ACLPatternPrefixed))
		return errors.Join(errs[:]...)
	})
}

func takeInventory(w *cluster.Workload) (c inventory, err error) {
	records, err := w.ReadAll()
	for _, r := range records {
		c.add("record", r)
	}
	for _, count := range []func(context.Context, *kgo.Client) error{c.topics, c.groups, c.security, c.producers} {
		err = errors.Join(err, w.Nodes[0].WithClient(count))
	}
	slices.Sort(c.facts)
	for _, kind := range []string{"record", "partition", "config first", "config 2", "offset", "quota", "scram", "acl"} {
		if !slices.ContainsFunc(c.facts, func(fact string) bool { return strings.HasPrefix(fact, kind) }) {
			err = errors.Join(err, fmt.Errorf("the cluster has no %s", kind))
		}
	}
	return c, err
}

func (c *inventory) topics(ctx context.Context, client *kgo.Client) error {
	admin := kadm.NewClient(client)
	view, err := admin.Metadata(ctx)
	c.add("cluster", view.Cluster)
	view.Topics.EachPartition(func(p kadm.PartitionDetail) {
		c.add("partition", p.Topic, p.Partition, view.Topics[p.Topic].ID, p.Replicas)
	})
	topics, topicsErr := admin.DescribeTopicConfigs(ctx, view.Topics.Names()...)
	brokers, brokersErr := admin.DescribeBrokerConfigs(ctx, 2)
	for _, resource := range slices.Concat(topics, brokers) {
		err = errors.Join(err, resource.Err)
		for _, config := range resource.Configs {
			// The conversion makes min.insync.replicas a default of the cluster, so it counts from any source.
			if config.Key == "min.insync.replicas" {
				c.add("config", resource.Name, config.Key, config.MaybeValue())
			} else if config.Source <= kmsg.ConfigSourceDynamicDefaultBrokerConfig {
				c.add("config", resource.Name, config.Key, config.MaybeValue(), config.Source)
			}
		}
	}
	return errors.Join(err, topicsErr, brokersErr)
}

func (c *inventory) groups(ctx context.Context, client *kgo.Client) error {
	admin := kadm.NewClient(client)
	groups, err := admin.ListGroups(ctx)
	for group := range groups {
		offsets, fetchErr := admin.FetchOffsets(ctx, group)
		offsets.Each(func(o kadm.OffsetResponse) { c.add("offset", group, o.Topic, o.Partition, o.At) })
		err = errors.Join(err, fetchErr, offsets.Error())
	}
	return err
}

func (c *inventory) security(ctx context.Context, client *kgo.Client) error {
	admin := kadm.NewClient(client)
	quotas, quotasErr := admin.DescribeClientQuotas(ctx, false, nil)
	for _, q := range quotas {
		slices.SortFunc(q.Entity, func(a, b kadm.ClientQuotaEntityComponent) int { return strings.Compare(a.Type, b.Type) })
		for _, value := range q.Values {
			c.add("quota", q.Entity, value)
		}
	}
	users, usersErr := admin.DescribeUserSCRAMs(ctx)
	for name, user := range users {
		c.add("scram", name, user.CredInfos)
	}
	found, err := admin.DescribeACLs(ctx, kadm.NewACLs().AnyResource().Allow().AllowHosts().Operations().
		ResourcePatternType(kadm.ACLPatternAny))
	for _, result := range found {
		for _, acl := range result.Described {
			c.add("acl", acl)
		}
	}
	return errors.Join(err, quotasErr, usersErr)
}

// producers checks that a transactional id keeps its producer id, and asks the first broker for a new id.
func (c *inventory) producers(ctx context.Context, client *kgo.Client) error {
	req := kmsg.NewPtrInitProducerIDRequest()
	fresh, err := req.RequestWith(ctx, client.SeedBrokers()[0])
	if err != nil {
		return err
	}
	req.TransactionalID, req.TransactionTimeoutMillis = new("inventory"), 10000
	known, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	c.newProducerID = fresh.ProducerID
	c.add("transactional id", known.ProducerID)
	return errors.Join(kerr.ErrorForCode(fresh.ErrorCode), kerr.ErrorForCode(known.ErrorCode))
}
