package broker

import (
	"iter"
	"net/netip"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/format/principal"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/obs/traffic"
)

func (b *Broker) startTrafficIntervals() {
	advance := func() { b.metrics.Recent.Advance(time.Now()) }
	advance()
	b.runPeriodically(traffic.Interval, advance)
}

// answerTraffic answers the tag tags.Traffic for a user who may describe the cluster. That permission
// already reveals users and hosts, through DescribeAcls. As in the metrics, a topic's rates also need
// permission to describe the topic.
func (b *Broker) answerTraffic(user authorizer.Session, request, response *kmsg.Tags) {
	var q traffic.Question
	if !tags.GetJSON(request, tags.Traffic, &q) {
		return
	}
	var report traffic.Report
	seconds := b.metrics.Recent.Seconds(time.Now())
	if q.Clients {
		report.Clients = b.metrics.Recent.Clients(q.User, seconds)
	}
	for i := range report.Clients {
		c := &report.Clients[i]
		host, _ := netip.ParseAddr(c.Host)
		c.IsNode = c.IsNode || c.ClaimsToBeNode() && b.cfg.Authorizer.Session(principal.User(c.User), host).
			Allows(acl.ClusterAction, acl.Cluster, acl.ClusterName)
	}
	if q.History && user.Allows(acl.Describe, acl.Topic, q.Topic) {
		report.Histories = []traffic.History{b.topicHistory(q.Topic, seconds)}
	}
	for t := range b.selectedTopics(q.Topic) {
		active, total := b.activePartitions(t.Partitions, seconds)
		if len(active) == 0 || !user.Allows(acl.Describe, acl.Topic, t.Name) {
			continue
		}
		report.Topics = append(report.Topics, traffic.Topic{Topic: t.Name, Rates: total})
		if q.Partitions {
			report.Partitions = append(report.Partitions, active...)
		}
	}
	report.Sort(q.Order)
	report.Truncate()
	tags.SetJSON(response, tags.Traffic, report)
}

// selectedTopics yields the hosted topic with a name, or all of them if that is empty.
func (b *Broker) selectedTopics(name string) iter.Seq[*partition.Topic] {
	table := b.Host().Table()
	if name == "" {
		return table.TopicsByName()
	}
	return func(yield func(*partition.Topic) bool) {
		if t := table.Topic(name); t != nil {
			yield(t)
		}
	}
}

// topicHistory returns the past traffic of the topic's replicas that are hosted here.
func (b *Broker) topicHistory(name string, seconds float64) traffic.History {
	history := traffic.History{Broker: int32(b.cfg.NodeID)}
	var windows []*traffic.Window
	if t := b.Host().Table().Topic(name); t != nil {
		_, history.Now = b.activePartitions(t.Partitions, seconds)
		for _, p := range t.Partitions {
			if p != nil {
				windows = append(windows, &p.Traffic.Recent)
			}
		}
	}
	history.Rates = b.metrics.Recent.History(windows)
	return history
}

// activePartitions returns the partitions with recent traffic. Those that are not hosted here are nil.
func (b *Broker) activePartitions(
	partitions []*Partition, seconds float64,
) (active []traffic.Partition, total traffic.Rates) {
	for _, p := range partitions {
		if p == nil {
			continue
		}
		rates := b.metrics.Recent.Rates(&p.Traffic.Recent, seconds)
		if rates != (traffic.Rates{}) {
			total = total.Plus(rates)
			active = append(active, traffic.Partition{
				Topic: p.Topic(), Partition: p.Number(), Broker: int32(b.cfg.NodeID), Rates: rates,
			})
		}
	}
	return active, total
}
