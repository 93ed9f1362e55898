package exporter

import (
	"github.com/kalda/kalda/internal/access"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/remotelog"
	"github.com/kalda/kalda/internal/obs"
)

const topicMetrics = "kafka_server_brokertopicmetrics_"

// remoteTopic is a tiered topic with the usage of the partitions that this broker leads.
type remoteTopic struct {
	name     string
	counters *remotelog.Counters
	led      []*remotelog.Usage
}

// WriteRemote writes the series of tiered storage. inTotals is as for WriteTopics.
func WriteRemote(
	w *obs.TextWriter, remote *remotelog.Tier, table *partition.Table, user *access.User, inTotals bool,
) {
	var visible []remoteTopic
	var led []*remotelog.Usage
	for t := range table.Topics() {
		topic := remoteTopic{name: t.Name, counters: remote.Counters(t.ID)}
		if topic.counters == nil || table.Topic(t.Name) != t {
			continue
		}
		for _, p := range t.Partitions {
			if p == nil || !p.IsLeader() {
				continue
			}
			if usage := remote.Usage(p); usage != nil {
				topic.led, led = append(topic.led, usage), append(led, usage)
			}
		}
		if user.SeesTopic(t.Name) {
			visible = append(visible, topic)
		}
	}
	writeRemoteCounters(w, remote.Totals(), visible, inTotals)
	writeRemoteGauges(w, led, visible)
}

func writeRemoteCounters(w *obs.TextWriter, totals *remotelog.Counters, topics []remoteTopic, inTotals bool) {
	type counters = *remotelog.Counters
	for _, c := range []struct {
		name, help string
		counter    func(counters) *obs.Counter
	}{
		{"remotecopybytes", "Bytes copied to remote storage.", func(c counters) *obs.Counter { return &c.CopyBytes }},
		{"remotecopyrequests", "Attempts to copy a segment to remote storage.", func(c counters) *obs.Counter { return &c.CopyRequests }},
		{"remotecopyerrors", "Failed attempts to copy a segment to remote storage.", func(c counters) *obs.Counter { return &c.CopyErrors }},
		{"remotefetchbytes", "Bytes served from remote storage.", func(c counters) *obs.Counter { return &c.FetchBytes }},
		{"remotefetchrequests", "Reads served from remote storage.", func(c counters) *obs.Counter { return &c.FetchRequests }},
		{"remotefetcherrors", "Remote reads that failed.", func(c counters) *obs.Counter { return &c.FetchErrors }},
		{"remotedeleterequests", "Attempts to delete a segment from remote storage.", func(c counters) *obs.Counter { return &c.DeleteRequests }},
		{"remotedeleteerrors", "Failed attempts to delete a segment from remote storage.", func(c counters) *obs.Counter { return &c.DeleteErrors }},
		{
			"buildremotelogauxstaterequests", "Attempts to move a replica past the offsets that are only in remote storage, so that it can replicate the rest.",
			func(c counters) *obs.Counter { return &c.RestoreRequests },
		},
		{
			"buildremotelogauxstateerrors", "Failed attempts to move a replica past the offsets that are only in remote storage.",
			func(c counters) *obs.Counter { return &c.RestoreErrors },
		},
	} {
		name := beginTopicCounter(w, c.name, c.help, c.counter(totals).Load(), inTotals)
		for _, t := range topics {
			w.Sample(name, float64(c.counter(t.counters).Load()), "topic", t.name)
		}
	}
}

func writeRemoteGauges(w *obs.TextWriter, led []*remotelog.Usage, topics []remoteTopic) {
	type usage = *remotelog.Usage
	for _, g := range []struct {
		name, help string
		value      func(usage) int64
	}{
		{"remotecopylagbytes", "Bytes of closed segments not yet copied to remote storage.", func(u usage) int64 { return u.CopyLagBytes }},
		{"remotecopylagsegments", "Closed segments not yet copied to remote storage.", func(u usage) int64 { return u.CopyLagSegments }},
		{"remotedeletelagbytes", "Expired bytes not yet deleted from remote storage.", func(u usage) int64 { return u.DeleteLagBytes }},
		{
			"remotedeletelagsegments", "Expired segments not yet deleted from remote storage.",
			func(u usage) int64 { return u.DeleteLagSegments },
		},
		{"remotelogsizebytes", "Bytes in remote storage.", func(u usage) int64 { return u.Bytes }},
		{"remotelogmetadatacount", "Segments listed in the remote log metadata.", func(u usage) int64 { return u.MetadataCount }},
	} {
		sum := func(list []*remotelog.Usage) (total float64) {
			for _, u := range list {
				total += float64(g.value(u))
			}
			return total
		}
		w.Family(topicMetrics+g.name, "gauge", g.help+" It covers the partitions that this broker leads.")
		w.Sample(topicMetrics+g.name, sum(led))
		for _, t := range topics {
			w.Sample(topicMetrics+g.name, sum(t.led), "topic", t.name)
		}
	}
}
