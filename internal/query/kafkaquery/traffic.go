package kafkaquery

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/obs/traffic"
)

// ErrNoTraffic is the error of a broker that ignores tags.Traffic.
var ErrNoTraffic = errors.New("it runs Apache Kafka or a Kalda before 0.5.0, which report no clients or rates")

// Traffic is the recent traffic of a cluster.
type Traffic struct {
	traffic.Report
	// Outcomes has each broker that was asked, with nil or the reason why the Report lacks its share.
	Outcomes map[meta.NodeID]error
}

// AskTraffic puts a question to brokers in parallel, and adds up their answers.
func AskTraffic(ctx context.Context, brokers map[meta.NodeID]kmsg.Requestor, q traffic.Question) Traffic {
	t := Traffic{Outcomes: map[meta.NodeID]error{}}
	var reports []traffic.Report
	var mu sync.Mutex
	var wg sync.WaitGroup
	for id, broker := range brokers {
		wg.Go(func() {
			report, err := askForReport(ctx, broker, q)
			mu.Lock()
			defer mu.Unlock()
			reports = append(reports, report)
			t.Outcomes[id] = err
		})
	}
	wg.Wait()
	t.Report = traffic.Merge(reports...)
	t.Sort(q.Order)
	return t
}

func askForReport(ctx context.Context, broker kmsg.Requestor, q traffic.Question) (traffic.Report, error) {
	req := &kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{}} // Null would mean all.
	tags.SetJSON(&req.UnknownTags, tags.Traffic, q)
	resp, err := req.RequestWith(ctx, broker)
	var report traffic.Report
	switch {
	case err != nil:
		return report, err
	case resp.ErrorCode != 0:
		return report, kerr.FromWire(resp.ErrorCode)
	case !tags.GetJSON(&resp.UnknownTags, tags.Traffic, &report):
		return traffic.Report{}, ErrNoTraffic
	}
	return report, nil
}

// Traffic asks the brokers that are not fenced. It needs permission to describe the cluster.
func (c *Cluster) Traffic(ctx context.Context, q traffic.Question) Traffic {
	brokers := map[meta.NodeID]kmsg.Requestor{}
	for _, id := range c.unfencedBrokers() {
		brokers[id] = c.broker(id)
	}
	return AskTraffic(ctx, brokers, q)
}

// Rates returns the traffic of one topic with its partitions and its history, or with an empty name that of
// all topics. The node asks under its own identity, so the user needs only permission to describe the topics.
func (c *Cluster) Rates(ctx context.Context, topic string) Traffic {
	isOne := topic != "" && c.lists(acl.Topic, topic)
	t := c.pool.node.Traffic(ctx, traffic.Question{Topic: topic, Partitions: isOne, History: isOne})
	isHidden := func(name string) bool { return !c.lists(acl.Topic, name) }
	t.Topics = slices.DeleteFunc(t.Topics, func(row traffic.Topic) bool { return isHidden(row.Topic) })
	t.Partitions = slices.DeleteFunc(t.Partitions, func(p traffic.Partition) bool { return isHidden(p.Topic) })
	return t
}

func (c *Cluster) unfencedBrokers() (ids []meta.NodeID) {
	for b := range c.Image().Brokers() {
		if !b.Fenced {
			ids = append(ids, b.ID)
		}
	}
	return ids
}
