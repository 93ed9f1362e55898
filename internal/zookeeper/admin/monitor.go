package admin

import (
	"maps"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/core/ztree"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/platform"
	"github.com/kalda/kalda/internal/version"
	"github.com/kalda/kalda/internal/zookeeper/metrics"
)

// metric is one value or summary, under Apache's name. mntr and Prometheus are two renderings of one list.
type metric struct {
	name        string
	key         string // the namespace, if it is counted per namespace
	kind        obs.Kind
	value       any // of a gauge or counter: int64 or float64
	summary     obs.SummaryValues
	percentiles bool // more quantiles than the median are published
}

func newGauge[T int | int64](name string, value T) metric {
	return metric{name: name, kind: obs.KindGauge, value: int64(value)}
}

func (a *Admin) collect(role *Role) []metric {
	return slices.Concat(a.gauges(), a.roleGauges(role), a.quotas(), a.counters(), a.summaries(), a.traffic())
}

// monitor returns the lines of mntr, without their zk_ prefix.
func (a *Admin) monitor(role *Role) object {
	out := object{{"version", version.ZooKeeper()}, {"server_state", string(role.Mode)}}
	if role.InQuorum() {
		out.put("peer_state", role.peerState())
	}
	if a.registry != nil { // Apache's mntr shows whatever its metrics provider has.
		return append(out, a.prometheusSamples()...)
	}
	for _, m := range a.collect(role) {
		name, s := m.name, m.summary
		if m.key != "" {
			name = m.key + "_" + name
		}
		if m.kind != obs.KindSummary {
			out.put(name, m.value)
			continue
		}
		out.put("avg_"+name, s.Avg())
		out.put("min_"+name, s.Min)
		out.put("max_"+name, s.Max)
		out.put("cnt_"+name, s.Count)
		out.put("sum_"+name, s.Sum)
		if m.percentiles {
			out.put("p50_"+name, s.Quantile(0.5))
			out.put("p95_"+name, s.Quantile(0.95))
			out.put("p99_"+name, s.Quantile(0.99))
			out.put("p999_"+name, s.Quantile(0.999))
		}
	}
	return out
}

// Scrape feeds the Prometheus registry.
func (a *Admin) Scrape(emit func(obs.Sample)) {
	role := a.server.Role()
	for _, m := range a.collect(&role) {
		desc := &obs.Desc{Name: m.name, Help: m.name, Kind: m.kind, Quantiles: []float64{0.5}}
		if m.percentiles {
			desc.Quantiles = append(desc.Quantiles, 0.9, 0.99)
		}
		sample := obs.Sample{Desc: desc, Summary: &m.summary}
		if m.key != "" {
			desc.Labels, sample.Values = []string{"key"}, []string{strings.ToValidUTF8(m.key, "\uFFFD")}
		}
		switch v := m.value.(type) {
		case int64:
			sample.Value = float64(v)
		case float64:
			sample.Value = v
		}
		emit(sample)
	}
}

// prometheusSamples returns what a scrape would, with the labels as part of each name.
func (a *Admin) prometheusSamples() (out object) {
	var text strings.Builder
	if err := a.registry.Write(&text); err != nil {
		a.log.Warn("cannot collect metrics", "error", err)
	}
	for line := range strings.SplitSeq(text.String(), "\n") {
		space := strings.LastIndexByte(line, ' ')
		if space < 0 || line[0] == '#' {
			continue
		}
		name, value := line[:space], line[space+1:]
		if v, err := strconv.ParseFloat(value, 64); err == nil && !math.IsNaN(v) && !math.IsInf(v, 0) {
			out.put(name, v)
		} else {
			out.put(name, value)
		}
	}
	return out
}

// bufferSizes returns -1 for each value until there is one, as Apache does.
func bufferSizes(s *obs.Summary) (last, low, high int64) {
	if v := s.Values(); v.Count > 0 {
		return v.Last, v.Min, v.Max
	}
	return -1, -1, -1
}

func (a *Admin) gauges() []metric {
	m, st, view := a.metrics, a.server.Stats(), a.server.View()
	latency := m.Latency.Values()
	last, low, high := bufferSizes(&m.ReplySize)
	open, limit := descriptors()
	return []metric{
		newGauge("ephemerals_count", view.EphemeralCount()),
		newGauge("num_alive_connections", st.Connections),
		{name: "avg_latency", kind: obs.KindGauge, value: latency.Avg()},
		newGauge("outstanding_requests", st.Outstanding),
		newGauge("znode_count", view.NodeCount()),
		newGauge("global_sessions", st.Sessions),
		newGauge("non_mtls_remote_conn_count", m.PlaintextRemote.Load()),
		newGauge("last_client_response_size", last),
		newGauge("packets_sent", m.Sent.Load()),
		newGauge("packets_received", m.Received.Load()),
		newGauge("max_client_response_size", high),
		{name: "connection_drop_probability", kind: obs.KindGauge, value: st.DropProbability},
		newGauge("watch_count", st.Watches),
		newGauge("auth_failed_count", m.AuthFailed.Load()),
		newGauge("min_latency", latency.Min),
		newGauge("max_file_descriptor_count", limit),
		newGauge("approximate_data_size", view.DataSize()),
		newGauge("open_file_descriptor_count", open),
		newGauge("local_sessions", st.LocalSessions),
		newGauge("uptime", time.Since(st.Start).Milliseconds()),
		newGauge("max_latency", latency.Max),
		newGauge("outstanding_tls_handshake", m.Handshaking.Load()),
		newGauge("min_client_response_size", low),
		newGauge("non_mtls_local_conn_count", m.PlaintextLocal.Load()),
	}
}

// descriptors returns the number of open file descriptors and their limit, or -1 where the system does not
// report them.
func descriptors() (open, limit int64) {
	open, limit = -1, -1
	if d, err := os.Open("/proc/self/fd"); err == nil {
		defer d.Close()
		if names, err := d.Readdirnames(-1); err == nil {
			open = int64(len(names)) - 1
		}
	}
	if files := platform.MaxOpenFiles(); files > 0 {
		limit = int64(files)
	}
	return open, limit
}

// counterNames lists Apache's counters in its order. Those for stages, queues and caches that only Apache's
// server has stay 0.
const counterNames = `watch_bytes stale_requests_dropped throttled_ops insecure_admin_count
connection_rejected sessionless_connections_expired dead_watchers_queued stale_requests
connection_drop_count response_packet_cache_hits bytes_received_count
add_dead_watcher_stall_time request_throttle_wait_count
requests_not_forwarded_to_commit_processor response_packet_cache_misses
prep_processor_request_queued stale_replies response_bytes ensemble_auth_fail diff_count
connection_revalidate_count quit_leading_due_to_disloyal_voter unrecoverable_error_count
unsuccessful_handshake commit_count outstanding_changes_queued request_commit_queued
ensemble_auth_skip skip_learner_request_to_next_processor_count proposal_count
large_requests_rejected outstanding_changes_removed restore_error_count
cnxn_closed_without_zk_server_running looking_count snapshot_rate_limited_count
learner_proposal_received_count digest_mismatches_count dead_watchers_cleared
ensemble_auth_success learner_commit_received_count snapshot_error_count
connection_request_count response_packet_get_children_cache_misses snap_count
stale_sessions_expired restore_rate_limited_count
response_packet_get_children_cache_hits sync_processor_request_queued
tls_handshake_exceeded revalidate_count`

func (a *Admin) counters() (out []metric) {
	m := a.metrics
	prepared := m.PrepTime.Values().Count
	counted := map[string]int64{
		"connection_rejected":             m.Rejected.Load(),
		"stale_requests":                  m.Stale.Load(),
		"stale_requests_dropped":          m.StaleDropped.Load(),
		"throttled_ops":                   m.ThrottledOps.Load(),
		"request_throttle_wait_count":     m.ThrottleWaits.Load(),
		"large_requests_rejected":         m.LargeRejected.Load(),
		"connection_drop_count":           m.Drops.Load(),
		"bytes_received_count":            m.BytesReceived.Load(),
		"response_bytes":                  m.ReplySize.Values().Sum,
		"connection_revalidate_count":     m.Revalidated.Load(),
		"digest_mismatches_count":         m.DigestMismatches.Load(),
		"connection_request_count":        m.Connects.Load(),
		"stale_sessions_expired":          m.SessionsExpired.Load(),
		"prep_processor_request_queued":   prepared,
		"sync_processor_request_queued":   m.BatchSize.Values().Sum,
		"ensemble_auth_success":           m.EnsembleMatched.Load(),
		"ensemble_auth_fail":              m.EnsembleRefused.Load(),
		"unsuccessful_handshake":          m.FailedHandshakes.Load(),
		"ensemble_auth_skip":              m.EnsembleAuth.Load(),
		"snapshot_rate_limited_count":     a.snapshots.limited.Load(),
		"snapshot_error_count":            a.snapshots.failed.Load(),
		"restore_rate_limited_count":      a.restores.limited.Load(),
		"restore_error_count":             a.restores.failed.Load(),
		"watch_bytes":                     m.WatchBytes.Load(),
		"stale_replies":                   m.StaleReplies.Load(),
		"sessionless_connections_expired": m.Sessionless.Load(),
		"proposal_count":                  m.Proposals.Load(),
		"learner_proposal_received_count": m.LearnerProposals.Load(),
		"learner_commit_received_count":   m.LearnerCommits.Load(),
		"diff_count":                      m.DiffSyncs.Load(),
		"snap_count":                      m.SnapSyncs.Load(),
		"looking_count":                   m.Looking.Load(),
		"revalidate_count":                m.Revalidations.Load(),
		"commit_count":                    m.Commits.Load(),
	}
	for name := range strings.FieldsSeq(counterNames) {
		out = append(out, metric{name: name, kind: obs.KindCounter, value: counted[name]})
	}
	return out
}

// summaryNames and percentileNames are Apache's, in its order. Those of stages that only Apache's server
// has stay empty.
const (
	summaryNames = `socket_closing_time proposal_process_time leader_unavailable_time
node_created_watch_count session_queues_drained write_commit_proc_req_queued
connection_token_deficit read_commit_proc_req_queued node_deleted_watch_count
startup_txns_load_time sync_processor_queue_size follower_sync_time
prep_processor_queue_size fsynctime inflight_snap_count reads_issued_from_session_queue
restore_time learner_request_processor_queue_size snapshottime unavailable_time
startup_txns_loaded reads_after_write_in_session_queue requests_in_session_queue
write_commit_proc_issued prep_process_time pending_session_queue_size
time_waiting_empty_pool_in_commit_processor_read_ms commit_process_time dbinittime
inflight_diff_count netty_queued_buffer_capacity election_time
commit_commit_proc_req_queued sync_processor_batch_size node_children_watch_count
write_batch_time_in_commit_processor read_commit_proc_issued
concurrent_request_processing_in_commit_processor observer_sync_time
node_changed_watch_count sync_process_time startup_snap_load_time`

	percentileNames = `prep_processor_queue_time_ms jvm_pause_time_ms close_session_prep_time
read_commitproc_time_ms updatelatency local_write_committed_time_ms
request_throttle_queue_time_ms readlatency quorum_ack_latency om_commit_process_time_ms
read_final_proc_time_ms commit_propagation_latency dead_watchers_cleaner_latency
write_final_proc_time_ms proposal_ack_creation_latency proposal_latency
om_proposal_process_time_ms sync_processor_queue_and_flush_time_ms propagation_latency
server_write_committed_time_ms sync_processor_queue_time_ms
sync_processor_queue_flush_time_ms write_commitproc_time_ms`
)

func (a *Admin) summaries() (out []metric) {
	m := a.metrics
	fsync := m.FsyncTime.Values()
	measured := map[string]obs.SummaryValues{
		"readlatency":                        m.ReadLatency.Values(),
		"updatelatency":                      m.UpdateLatency.Values(),
		"fsynctime":                          fsync,
		"request_throttle_queue_time_ms":     m.QueueTime.Values(),
		"connection_token_deficit":           m.TokenDeficit.Values(),
		"sync_processor_queue_flush_time_ms": fsync, // Kalda's flush is its fsync.
		"sync_processor_batch_size":          m.BatchSize.Values(),
		"prep_process_time":                  m.PrepTime.Values(),
		"snapshottime":                       m.SnapshotTime.Values(),
		"restore_time":                       m.RestoreTime.Values(),
		"election_time":                      m.ElectionTime.Values(),
		"follower_sync_time":                 m.FollowerSyncTime.Values(),
		"observer_sync_time":                 m.ObserverSyncTime.Values(),
		"quorum_ack_latency":                 m.QuorumAckLatency.Values(),
		"unavailable_time":                   m.UnavailableTime.Values(),
		"startup_snap_load_time":             m.LoadTime.Values(),
		"startup_txns_load_time":             m.ReplayTime.Values(),
		"startup_txns_loaded":                m.ReplayTxns.Values(),
		"dbinittime":                         addStages(m.LoadTime.Values(), m.ReplayTime.Values()),
		"node_created_watch_count":           unitSummary(m.NodesCreated.Load()),
		"node_deleted_watch_count":           unitSummary(m.NodesDeleted.Load()),
		"node_changed_watch_count":           unitSummary(m.NodesChanged.Load()),
		"node_children_watch_count":          unitSummary(m.ChildrenChanged.Load()),
	}
	for name := range strings.FieldsSeq(summaryNames) {
		out = append(out, metric{name: name, kind: obs.KindSummary, summary: measured[name]})
	}
	for name := range strings.FieldsSeq(percentileNames) {
		out = append(out, metric{name: name, kind: obs.KindSummary, percentiles: true, summary: measured[name]})
	}
	return out
}

// addStages returns the summary of two consecutive stages, by adding their times.
func addStages(a, b obs.SummaryValues) obs.SummaryValues {
	if a.Count == 0 {
		return b
	}
	return obs.SummaryValues{Count: a.Count, Sum: a.Sum + b.Sum, Min: a.Min + b.Min, Max: a.Max + b.Max}
}

// unitSummary is the summary of n values of 1.
func unitSummary(n int64) obs.SummaryValues {
	v := obs.SummaryValues{Count: n, Sum: n}
	if n > 0 {
		v.Min, v.Max = 1, 1
	}
	return v
}

// quotas reports one quota per namespace: of several, Apache too reports the last.
func (a *Admin) quotas() (out []metric) {
	quotas := map[string]ztree.Quota{}
	for prefix, q := range a.server.View().Quotas() {
		if key := metrics.NamespaceName(prefix); key != "" {
			quotas[key] = q
		}
	}
	add := func(name, key string, kind obs.Kind, value int64) {
		out = append(out, metric{name: name + "_per_namespace", key: key, kind: kind, value: value})
	}
	for _, key := range slices.Sorted(maps.Keys(quotas)) {
		q := quotas[key]
		if q.HasLimits {
			add("quota_count_limit", key, obs.KindGauge, q.CountLimit)
			add("quota_bytes_limit", key, obs.KindGauge, q.BytesLimit)
		}
		if q.HasStats {
			add("quota_count_usage", key, obs.KindGauge, q.Count)
			add("quota_bytes_usage", key, obs.KindGauge, q.Bytes)
		}
	}
	for _, space := range a.metrics.Namespaces.Sorted() {
		if n := space.QuotaExceeded.Load(); n > 0 {
			add("quota_exceeded_error", space.Name, obs.KindCounter, n)
		}
	}
	return out
}

// traffic reports the bytes read and written per namespace.
func (a *Admin) traffic() (out []metric) {
	add := func(name, key string, s *obs.Summary) {
		if v := s.Values(); v.Count > 0 {
			out = append(out, metric{name: name, key: key, kind: obs.KindSummary, summary: v})
		}
	}
	spaces := a.metrics.Namespaces.Sorted()
	for _, space := range spaces {
		add("read_per_namespace", space.Name, &space.Read)
	}
	for _, space := range spaces {
		add("write_per_namespace", space.Name, &space.Written)
	}
	return out
}
