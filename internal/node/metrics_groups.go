package node

import (
	"time"

	"github.com/kalda/kalda/internal/core/group"
	"github.com/kalda/kalda/internal/kafka/coordinator"
	"github.com/kalda/kalda/internal/obs"
)

const (
	groupMetrics = "kafka_server_group_coordinator_metrics_"
	shareMetrics = "kafka_server_share_coordinator_metrics_"
)

// scrapeGroups is how long a scrape waits for busy shards. After that, the scrape lists no groups.
const scrapeGroups = time.Second

// groupStates lists, for each type of group, the states by which Apache Kafka counts groups.
var groupStates = []struct {
	kind   string
	states []string
}{
	{"classic", []string{"Empty", "PreparingRebalance", "CompletingRebalance", "Stable", "Dead"}},
	{"consumer", []string{"Empty", "Assigning", "Reconciling", "Stable", "Dead"}},
	{"share", []string{"Empty", "Stable", "Dead"}},
	{"streams", []string{"Empty", "NotReady", "Assigning", "Reconciling", "Stable", "Dead"}},
}

// registerGroups exposes the group coordinator's counters.
func (n *Node) registerGroups() {
	m := n.groups.Metrics
	n.registerShards(groupMetrics, m)
	n.reg.Counter(counter(groupMetrics+"loaded_records_total", "Records that the coordinator replayed when it loaded its partitions."),
		&m.LoadedRecords)
	n.reg.Counter(counter(groupMetrics+"append_failures_total", "Batches that the coordinator could not append to its log."),
		&m.AppendFailures)
	for _, c := range []struct {
		name, help string
		count      *obs.Counter
	}{
		{"offset_commit_count", "Offsets committed.", &n.groups.RecordMetrics.OffsetCommits},
		{"group_completed_rebalance_count", "Completed rebalances of classic groups.", &n.groups.RecordMetrics.ClassicRebalances},
		{
			"consumer_group_rebalance_count", "Rebalances of consumer groups, except those caused by the removal of a member.",
			&n.groups.RecordMetrics.ConsumerRebalances,
		},
		{
			"share_group_rebalance_count", "Rebalances of share groups, except those caused by the removal of a member.",
			&n.groups.RecordMetrics.ShareRebalances,
		},
		{
			"streams_group_rebalance_count", "Rebalances of streams groups, except those caused by the removal of a member.",
			&n.groups.RecordMetrics.StreamsRebalances,
		},
	} {
		n.reg.Counter(counter(groupMetrics+c.name, c.help), c.count)
	}
	started := counter("kalda_group_rebalances_total", "Rebalances that began, for any cause.", "protocol")
	for protocol, count := range n.groups.RecordMetrics.Started {
		n.reg.Counter(started, count, protocol)
	}
}

// registerTransactions exposes the transaction coordinator's counters.
func (n *Node) registerTransactions() {
	n.reg.Counter(counter("kalda_transactions_timed_out_total", "Transactions aborted for exceeding transaction.timeout.ms."),
		&n.txns.TimedOut)
	n.reg.Counter(counter("kalda_transactional_ids_expired_total", "Transactional ids deleted after transactional.id.expiration.ms."),
		&n.txns.ExpiredIDs)
}

// writeGroupCounts writes the number of groups by type and by state.
func writeGroupCounts(w *obs.TextWriter, listed []group.ListedGroup) {
	count := map[[2]string]float64{}
	for _, g := range listed {
		count[[2]string{g.Type}]++
		count[[2]string{g.Type, g.State}]++
	}
	w.Family(groupMetrics+"group_count", "gauge", "Groups, by protocol.")
	for _, t := range groupStates {
		w.Sample(groupMetrics+"group_count", count[[2]string{t.kind}], "protocol", t.kind)
	}
	for _, t := range groupStates {
		name := groupMetrics + t.kind + "_group_count"
		w.Family(name, "gauge", "Groups of type "+t.kind+", by state.")
		for _, state := range t.states {
			w.Sample(name, count[[2]string{t.kind, state}], "state", state)
		}
	}
}

// registerShards exposes how many partitions of its topic a coordinator leads. of is the prefix of the
// metric's name.
func (n *Node) registerShards(of string, m *coordinator.Metrics) {
	shards := gauge(of+"num_partitions", "Partitions of the coordinator's topic that this broker leads, by state.", "state")
	n.reg.Gauge(shards, &m.Loading, "loading")
	n.reg.Gauge(shards, &m.Active, "active")
	n.reg.Gauge(shards, &m.Failed, "failed")
}

// registerShares exposes the share coordinator's metrics.
func (n *Node) registerShares() {
	n.registerShards(shareMetrics, n.shares.Metrics)
	writes := &n.metrics.broker.ShareWrites
	n.reg.Func(counter(shareMetrics+"write_total", "Writes of share group state to this broker's share coordinators."),
		func() float64 { return float64(writes.Count()) })
	latency := &obs.Desc{Name: shareMetrics + "write_latency", Help: "Milliseconds that a write of share group state took.", Kind: obs.KindTimer}
	n.reg.Histogram(latency, writes)
}

// listGroups returns the groups coordinated here. Some are missing while a shard is loading or busy.
func (n *Node) listGroups() (groups []group.ListedGroup, complete bool) {
	listed := make(chan *group.Listed, 1) // A late answer must not block its shard.
	n.groups.List(&group.List{}, func(l *group.Listed) { listed <- l })
	select {
	case all := <-listed:
		return all.Groups, all.Code == 0
	case <-time.After(scrapeGroups):
		return nil, false
	}
}
