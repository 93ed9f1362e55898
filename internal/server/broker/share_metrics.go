package broker

import (
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/obs"
)

// ShareGroupMetrics is what is counted for one share group.
type ShareGroupMetrics struct {
	FetchRatio                             obs.Histogram // percent of a fetch's partitions that gave something
	AcquireTime                            obs.Histogram // from a fetch's arrival to its records
	Letters, LetterBatches, LetterFailures obs.Counter   // of its dead-letter topic
}

// SharePartitionMetrics is what is counted for one partition of one share group.
type SharePartitionMetrics struct {
	TimedOut obs.Counter   // records that were locked for too long
	Acquired obs.Histogram // records given at a time
}

// metricsOf are a group's. They stay when its members go, until there are too many.
func (g *shareGroups) metricsOf(group string) *ShareGroupMetrics {
	g.mu.Lock()
	defer g.mu.Unlock()
	m := g.metrics[group]
	if m != nil {
		return m
	}
	if len(g.metrics) >= g.b.cfg.ShareSessions {
		for name := range g.metrics {
			if g.groups[name] == nil {
				delete(g.metrics, name)
			}
		}
	}
	m = new(ShareGroupMetrics)
	g.metrics[group] = m
	return m
}

// count notes what a member said about records.
func (m *Metrics) count(acks []share.Ack) {
	for _, a := range acks {
		for _, t := range a.Types {
			m.ShareAcks[t].Add((a.Last - a.First + 1) / int64(len(a.Types)))
		}
	}
}

// tally counts what became of a ShareFetch: per topic, as Apache does, and for its group.
func (f *shareFetch) tally(arrived time.Time) {
	const fetched, failed, acked, refused = 1, 2, 4, 8
	topics := make(map[meta.UUID]int, 1)
	var asked, gave int64
	for _, p := range f.parts {
		of := topics[p.id.topic]
		if p.fetch {
			of |= fetched
			asked++
		}
		if p.fetch && p.code != kerr.None {
			of |= failed
		}
		if p.acked {
			of |= acked
		}
		if p.ack.code != kerr.None {
			of |= refused
		}
		if len(p.got) > 0 {
			gave++
		}
		topics[p.id.topic] = of
	}
	m := f.b.m
	for _, of := range topics {
		m.ShareFetchTopics.Add(int64(of & fetched))
		m.FailedShareFetch.Add(int64(of & failed / failed))
		m.ShareAckTopics.Add(int64(of & acked / acked))
		m.FailedShareAck.Add(int64(of & refused / refused))
	}
	if asked == 0 {
		return
	}
	g := f.b.shares.metricsOf(f.session.group)
	g.FetchRatio.Observe(100 * gave / asked)
	if gave > 0 {
		g.AcquireTime.ObserveDuration(time.Since(arrived))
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
		"Records that members of share groups acknowledged, by how.", "ackType")
	descShareLoad = shareDesc(obs.KindTimer, shareGroupMetrics+"partitionloadtimems",
		"Time to load a partition's state from the share coordinator.")
	descShareRatio = shareDesc(obs.KindHistogram, shareGroupMetrics+"requesttopicpartitionsfetchratio",
		"Percent of the partitions of a ShareFetch that gave records.", "group")
	descShareAcquire = shareDesc(obs.KindTimer, shareGroupMetrics+"topicpartitionsacquiretimems",
		"Time from a ShareFetch's arrival to its records.", "group")
	descLetters = shareDesc(obs.KindCounter, shareGroupMetrics+"deadletterqueuerecordcount_total",
		"Records written to the group's dead-letter topic.", "group")
	descLetterBatches = shareDesc(obs.KindCounter, shareGroupMetrics+"deadletterqueuetotalproducerequests_total",
		"Batches sent to the group's dead-letter topic.", "group")
	descLetterFailures = shareDesc(obs.KindCounter, shareGroupMetrics+"deadletterqueue"+
		"failedproducerequests_total",
		"Batches that its dead-letter topic never took.", "group")

	descShareParts = shareDesc(obs.KindGauge, "kafka_server_sharesessioncache_sharepartitionscount",
		"Partitions in share sessions.")

	descShareInFlight = shareDesc(obs.KindGauge, sharePartitionMetrics+"inflightmessagecount",
		"Offsets from the first that isn't done with to the last given to a member.", "group", "topic", "partition")
	descShareBatches = shareDesc(obs.KindGauge, sharePartitionMetrics+"inflightbatchcount",
		"Ranges of them that are alike.", "group", "topic", "partition")
	descShareTimeouts = shareDesc(obs.KindCounter, sharePartitionMetrics+"acquisitionlocktimeout_total",
		"Records whose lock's time was over.", "group", "topic", "partition")
	descShareAcquired = shareDesc(obs.KindHistogram, sharePartitionMetrics+"inflightbatchmessagecount",
		"Records given to a member at a time.", "group", "topic", "partition")
)

// ShareMetrics emits what is known of share groups. Apache's FetchLockTimeMs and FetchLockRatio aren't there:
// nothing is locked while a partition is read.
func (b *Broker) ShareMetrics(emit func(obs.Sample)) {
	for t, name := range map[share.AckType]string{
		share.Accept: "Accept", share.Release: "Release", share.Reject: "Reject", share.Renew: "Renew",
	} {
		emit(obs.Sample{Desc: descShareAcks, Values: []string{name}, Value: float64(b.m.ShareAcks[t].Load())})
	}
	emit(obs.Sample{Desc: descShareLoad, Hist: &b.m.ShareLoad})
	g := &b.shares
	var parts []*sharedPartition
	g.mu.Lock()
	for name, m := range g.metrics {
		of := []string{label(name)}
		emit(obs.Sample{Desc: descShareRatio, Values: of, Hist: &m.FetchRatio})
		emit(obs.Sample{Desc: descShareAcquire, Values: of, Hist: &m.AcquireTime})
		emit(obs.Sample{Desc: descLetters, Values: of, Value: float64(m.Letters.Load())})
		emit(obs.Sample{Desc: descLetterBatches, Values: of, Value: float64(m.LetterBatches.Load())})
		emit(obs.Sample{Desc: descLetterFailures, Values: of, Value: float64(m.LetterFailures.Load())})
	}
	fetched := 0
	for _, s := range g.sessions {
		fetched += len(s.list)
	}
	for _, group := range g.groups {
		for _, p := range group.parts {
			parts = append(parts, p)
		}
	}
	g.mu.Unlock()
	emit(obs.Sample{Desc: descShareParts, Value: float64(fetched)})
	for _, s := range parts {
		s.emit(emit)
	}
}

// label is a group's name as Prometheus takes it: clients may use any bytes. No two names have one label.
func label(group string) string {
	if utf8.ValidString(group) && !strings.HasPrefix(group, `"`) {
		return group
	}
	return strconv.Quote(group)
}

func (s *sharedPartition) emit(emit func(obs.Sample)) {
	s.mu.Lock()
	var offsets, ranges int64
	if s.core != nil {
		offsets, ranges = s.core.InFlight()
	}
	s.mu.Unlock()
	of := []string{label(s.key.Group), s.p.Topic(), strconv.Itoa(int(s.p.Number()))}
	emit(obs.Sample{Desc: descShareInFlight, Values: of, Value: float64(offsets)})
	emit(obs.Sample{Desc: descShareBatches, Values: of, Value: float64(ranges)})
	emit(obs.Sample{Desc: descShareTimeouts, Values: of, Value: float64(s.metrics.TimedOut.Load())})
	emit(obs.Sample{Desc: descShareAcquired, Values: of, Hist: &s.metrics.Acquired})
}
