package sharepartition

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/obs"
)

// Metrics is what a Cache counts over all groups. The zero value is ready.
type Metrics struct {
	Sessions         obs.Gauge
	SessionEvictions obs.Counter
	Acks             [share.AckRenew + 1]obs.Counter // records, by type of acknowledgement
	LoadTime         obs.Histogram
}

// GroupMetrics is what is counted for one share group.
type GroupMetrics struct {
	FetchRatio  obs.Histogram // percent of a fetch's partitions that had records
	AcquireTime obs.Histogram // from a fetch's arrival to its records

	deadLetters, deadLetterBatches, deadLetterFailures obs.Counter
}

// GroupMetrics returns a group's metrics. They outlive the group's sessions, until MaxSessions groups have
// metrics: the metrics of groups without sessions are then dropped.
func (c *Cache) GroupMetrics(group string) *GroupMetrics {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.metrics[group] == nil {
		if len(c.metrics) >= c.cfg.MaxSessions {
			maps.DeleteFunc(c.metrics, func(name string, _ *GroupMetrics) bool { return c.groups[name] == nil })
		}
		c.metrics[group] = new(GroupMetrics)
	}
	return c.metrics[group]
}

func (m *Metrics) countAcks(acks []share.Ack) {
	for _, a := range acks {
		for _, t := range a.Types {
			m.Acks[t].Add((a.Last - a.First + 1) / int64(len(a.Types)))
		}
	}
}

const (
	shareGroupMetrics     = "kafka_server_sharegroupmetrics_"
	sharePartitionMetrics = "kafka_server_sharepartitionmetrics_"
)

func shareDesc(kind obs.Kind, name, help string, labels ...string) *obs.Desc {
	return &obs.Desc{Name: name, Help: help, Kind: kind, Labels: labels}
}

var (
	descShareAcks = shareDesc(obs.KindCounter, shareGroupMetrics+"recordacknowledgements_total",
		"Records that members of share groups acknowledged, by type of acknowledgement.", "ackType")
	descShareLoad = shareDesc(obs.KindTimer, shareGroupMetrics+"partitionloadtimems",
		"Time to load a partition's state from the share coordinator.")
	descShareRatio = shareDesc(obs.KindHistogram, shareGroupMetrics+"requesttopicpartitionsfetchratio",
		"Percentage of the partitions in a ShareFetch request that returned records.", "group")
	descShareAcquire = shareDesc(obs.KindTimer, shareGroupMetrics+"topicpartitionsacquiretimems",
		"Time from the arrival of a ShareFetch request until it acquired records.", "group")
	descLetters = shareDesc(obs.KindCounter, shareGroupMetrics+"deadletterqueuerecordcount_total",
		"Records written to the group's dead-letter topic.", "group")
	descLetterBatches = shareDesc(obs.KindCounter, shareGroupMetrics+"deadletterqueuetotalproducerequests_total",
		"Batches sent to the group's dead-letter topic.", "group")
	descLetterFailures = shareDesc(obs.KindCounter, shareGroupMetrics+"deadletterqueue"+
		"failedproducerequests_total",
		"Batches that could not be written to the group's dead-letter topic.", "group")

	descShareParts = shareDesc(obs.KindGauge, "kafka_server_sharesessioncache_sharepartitionscount",
		"Total number of partitions in all share sessions. A partition counts once for each session that fetches it.")

	descShareInFlight = shareDesc(obs.KindGauge, sharePartitionMetrics+"inflightmessagecount",
		"Offsets in flight: from the share partition's start offset to the last offset that a member has acquired.", "group", "topic", "partition")
	descShareBatches = shareDesc(obs.KindGauge, sharePartitionMetrics+"inflightbatchcount",
		"Ranges of consecutive in-flight offsets that share the same state.", "group", "topic", "partition")
	descShareTimeouts = shareDesc(obs.KindCounter, sharePartitionMetrics+"acquisitionlocktimeout_total",
		"Records whose acquisition lock expired.", "group", "topic", "partition")
	descShareAcquired = shareDesc(obs.KindHistogram, sharePartitionMetrics+"inflightbatchmessagecount",
		"Records in each range of offsets that a member acquired.", "group", "topic", "partition")
)

// Collect emits the metrics of groups and partitions. Apache's FetchLockTimeMs and FetchLockRatio are absent,
// because no lock is held while a partition is read.
func (c *Cache) Collect(emit func(obs.Sample)) {
	for t, name := range map[share.AckType]string{
		share.AckAccept: "Accept", share.AckRelease: "Release", share.AckReject: "Reject", share.AckRenew: "Renew",
	} {
		emit(obs.Sample{Desc: descShareAcks, Values: []string{name}, Value: float64(c.cfg.Metrics.Acks[t].Load())})
	}
	emit(obs.Sample{Desc: descShareLoad, Hist: &c.cfg.Metrics.LoadTime})
	c.mu.Lock()
	for name, m := range c.metrics {
		labels := []string{groupLabel(name)}
		emit(obs.Sample{Desc: descShareRatio, Values: labels, Hist: &m.FetchRatio})
		emit(obs.Sample{Desc: descShareAcquire, Values: labels, Hist: &m.AcquireTime})
		emit(obs.Sample{Desc: descLetters, Values: labels, Value: float64(m.deadLetters.Load())})
		emit(obs.Sample{Desc: descLetterBatches, Values: labels, Value: float64(m.deadLetterBatches.Load())})
		emit(obs.Sample{Desc: descLetterFailures, Values: labels, Value: float64(m.deadLetterFailures.Load())})
	}
	fetched := 0
	for _, s := range c.sessions {
		fetched += len(s.fetched)
	}
	var partitions []*Partition
	for _, g := range c.groups {
		partitions = slices.AppendSeq(partitions, maps.Values(g.partitions))
	}
	c.mu.Unlock()
	emit(obs.Sample{Desc: descShareParts, Value: float64(fetched)})
	for _, p := range partitions {
		p.collect(emit)
	}
}

// groupLabel turns a group's name, which may be any bytes, into a valid label. Distinct names stay distinct.
func groupLabel(group string) string {
	if utf8.ValidString(group) && !strings.HasPrefix(group, `"`) {
		return group
	}
	return strconv.Quote(group)
}

func (p *Partition) collect(emit func(obs.Sample)) {
	p.mu.Lock()
	var offsets, ranges int64
	if p.core != nil {
		offsets, ranges = p.core.InFlightCounts()
	}
	p.mu.Unlock()
	labels := []string{groupLabel(p.key.Group), p.log.Topic(), strconv.Itoa(int(p.key.Partition))}
	emit(obs.Sample{Desc: descShareInFlight, Values: labels, Value: float64(offsets)})
	emit(obs.Sample{Desc: descShareBatches, Values: labels, Value: float64(ranges)})
	emit(obs.Sample{Desc: descShareTimeouts, Values: labels, Value: float64(p.lockTimeouts.Load())})
	emit(obs.Sample{Desc: descShareAcquired, Values: labels, Hist: &p.acquired})
}
