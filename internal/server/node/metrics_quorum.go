package node

import (
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/obs"
)

const (
	raftMetrics     = "kafka_server_raft_metrics_"
	metadataMetrics = "kafka_server_broker_metadata_metrics_"
)

// registerQuorum exposes this node's part in the metadata quorum, as a voter or an observer.
func (n *kraftNode) registerQuorum() {
	status := n.quorum.Status
	for _, g := range []struct {
		name, help string
		value      func() int64
	}{
		{"current_leader", "Leader of the quorum, or -1.", func() int64 { return int64(status().Leader) }},
		{"current_vote", "Node voted for in this epoch, or -1.", func() int64 { return int64(status().Voted) }},
		{"current_epoch", "Epoch of the quorum.", func() int64 { return int64(status().Epoch) }},
		{"high_watermark", "Committed end of the log, or -1.", func() int64 { return status().HighWatermark }},
		{"log_end_offset", "End of the metadata log.", func() int64 { return status().LogEnd }},
		{"number_of_voters", "Size of the voter set.", func() int64 { return int64(status().Voters) }},
		{"stalled_ms", "Age of the disk operation in progress.", func() int64 {
			return n.quorum.Stalled().Milliseconds()
		}},
	} {
		n.reg.Func(gauge(raftMetrics+g.name, g.help), func() float64 { return float64(g.value()) })
	}
	state := gauge(raftMetrics+"current_state", "Always 1; the label is this node's state.", "state")
	n.reg.OnScrape(func(emit func(obs.Sample)) {
		s := status()
		if s.Observer && !s.Active {
			s.Role = "observer"
		}
		emit(obs.Sample{Desc: state, Values: []string{s.Role}, Value: 1})
	})
	if n.broker != nil {
		n.registerProgress(metadataMetrics+"last_applied_record_", "lag_ms", n.broker.Image)
	}
	if n.ctl != nil {
		n.registerProgress(controllerName+"lastappliedrecord", "lagms", n.ctl.Image)
		n.registerFailovers()
	}
}

// registerProgress exposes how current an image is. Apache spells the names differently for each role.
func (n *Node) registerProgress(prefix, lag string, image func() *meta.Image) {
	n.reg.Func(gauge(prefix+"offset", "Offset of the latest metadata record applied."),
		func() float64 { return float64(image().Offset) })
	n.reg.Func(gauge(prefix+"timestamp", "When that record was appended, ms since 1970."),
		func() float64 { return float64(image().Timestamp) })
	n.reg.Func(gauge(prefix+lag, "Age of that record."),
		func() float64 { return float64(max(0, time.Now().UnixMilli()-image().Timestamp)) })
}

func (n *Node) registerFailovers() {
	m := &n.ctl.Metrics
	n.reg.Counter(counter(controllerName+"activations_total", "Times this node became the active controller."),
		&m.Activations)
	fencings := counter(controllerName+"brokerfencings_total", "Brokers fenced as dead.", "reason")
	n.reg.Counter(fencings, &m.FastFailovers, "refused")
	n.reg.Counter(fencings, &m.SessionTimeouts, "timeout")
	imbalance := gauge(controllerName+"preferredreplicaimbalancecount",
		"Partitions not led by their first replica.")
	n.reg.Func(imbalance, func() (count float64) {
		for t := range n.ctl.Image().Topics() {
			for _, p := range t.Partitions {
				if p.Leader != p.Replicas[0] {
					count++
				}
			}
		}
		return count
	})
}
