package admin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

// MetadataQuorum is kafka-metadata-quorum.
func MetadataQuorum(env *cli.Env, args []string) int {
	global := &opt.Spec{About: "This tool describes kraft metadata quorum status.", Flags: adminFlags()}
	return env.RunSubcommands(args, global, append([]cli.Command{
		{
			Name: "describe", Spec: &opt.Spec{About: "Describe the metadata quorum info", Flags: []opt.Flag{
				{Name: "status", Help: "Show a summary of the quorum."},
				{Name: "replication", Help: "Show the log end offset and lag of each replica."},
				cli.JSONFlag(),
				{Name: "human-readable", Help: "With --replication: show elapsed times instead of timestamps."},
			}},
			Run: func(env *cli.Env, o *opt.Options) int {
				return runQuorumCommand(env, o, func(p kclient.Props) error {
					return withCluster(env, o, p, func(ctx context.Context, c *clusterClient) error {
						return describeQuorum(ctx, env, c, o)
					})
				})
			},
		},
	}, voterCommands()...))
}

// runQuorumCommand is like runAdminCommand, but has this tool's own message for a missing --command-config
// file.
func runQuorumCommand(env *cli.Env, o *opt.Options, do func(kclient.Props) error) int {
	file := o.ValueOr("command-config", "")
	if _, err := os.Stat(file); file != "" && errors.Is(err, os.ErrNotExist) {
		fmt.Fprintf(env.Err, "Properties file %s does not exist.\n", file)
		return 1
	}
	return runAdminCommand(env, o, do)
}

type quorumReplica = kmsg.DescribeQuorumResponseTopicPartitionReplicaState

// quorumView is the state of the quorum as its leader reports it.
type quorumView struct {
	kmsg.DescribeQuorumResponseTopicPartition
	nodes []kmsg.DescribeQuorumResponseNode
}

func describeQuorum(ctx context.Context, env *cli.Env, c *clusterClient, o *opt.Options) error {
	switch o.Count("status", "replication") {
	case 0:
		return errors.New("One of --status or --replication must be specified with describe sub-command")
	case 2:
		return errors.New("Only one of --status or --replication should be specified with describe sub-command")
	}
	if o.Has("status") && o.Has("human-readable") {
		return errors.New("The option --human-readable is only supported along with --replication")
	}
	node, err := c.requestor(ctx)
	if err != nil {
		return err
	}
	q, err := fetchQuorum(ctx, node)
	if err != nil {
		return err
	}
	if o.Has("replication") {
		printReplication(env, q, o.Has("human-readable"))
		return nil
	}
	nodes, err := c.describeCluster(ctx, false)
	if err == nil {
		printQuorum(env, q, nodes.ClusterID)
	}
	return err
}

func fetchQuorum(ctx context.Context, node kmsg.Requestor) (*quorumView, error) {
	req := kmsg.NewPtrDescribeQuorumRequest()
	topic, part := kmsg.NewDescribeQuorumRequestTopic(), kmsg.NewDescribeQuorumRequestTopicPartition()
	topic.Topic, topic.Partitions = "__cluster_metadata", append(topic.Partitions, part)
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(ctx, node)
	if err != nil {
		return nil, err
	}
	if err := java.ErrorFor(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, errors.New("the DescribeQuorum response does not contain exactly one partition")
	}
	q := &quorumView{resp.Topics[0].Partitions[0], resp.Nodes}
	if kerr.Code(q.ErrorCode) == kerr.NotLeaderOrFollower {
		return nil, errors.New("no active controller is known; check that a majority of the voters are running")
	}
	if err := java.ErrorFor(q.ErrorCode, q.ErrorMessage); err != nil {
		return nil, err
	}
	return q, nil
}

// maxVoterFetchAge is how long a voter may go without fetching before it counts as down. Voters fetch twice a
// second.
const maxVoterFetchAge = 5 * time.Second

// checkMajorityWithout returns an error if fewer than a majority of the remaining voters would be live after
// v is removed.
func (q *quorumView) checkMajorityWithout(v *voter) error {
	var down []int32
	remaining := 0
	for _, r := range q.CurrentVoters {
		if r.ReplicaID == v.id && r.ReplicaDirectoryID == v.directoryID {
			continue
		}
		remaining++
		if q.leader().LastFetchTimestamp-r.LastFetchTimestamp > maxVoterFetchAge.Milliseconds() {
			down = append(down, r.ReplicaID)
		}
	}
	if len(down) == 0 || remaining-len(down) > remaining/2 {
		return nil
	}
	return fmt.Errorf("Removing node %d would leave the quorum without a live majority, because the voters %v are not fetching from the leader. Start them, or remove them first.", v.id, down)
}

// leader returns the leader's entry among the voters. If the leader is not among them, it returns an entry
// with the high watermark as its log end offset, and with unknown timestamps.
func (q *quorumView) leader() quorumReplica {
	for _, v := range q.CurrentVoters {
		if v.ReplicaID == q.LeaderID {
			return v
		}
	}
	return quorumReplica{
		ReplicaID: q.LeaderID, LogEndOffset: q.HighWatermark, LastFetchTimestamp: -1,
		LastCaughtUpTimestamp: -1,
	}
}

func printQuorum(env *cli.Env, q *quorumView, clusterID string) {
	leader := q.leader()
	slowest := leader
	for _, v := range q.CurrentVoters {
		if v.LogEndOffset < slowest.LogEndOffset {
			slowest = v
		}
	}
	lagMs := int64(0)
	switch {
	case slowest.ReplicaID == leader.ReplicaID:
	case slowest.LastCaughtUpTimestamp < 0 || leader.LastCaughtUpTimestamp < 0:
		lagMs = -1
	default:
		lagMs = leader.LastCaughtUpTimestamp - slowest.LastCaughtUpTimestamp
	}
	if env.WantsJSON() {
		env.AddJSON(cli.Object{
			"cluster_id": clusterID, "leader_id": q.LeaderID, "leader_epoch": q.LeaderEpoch,
			"high_watermark": q.HighWatermark, "max_follower_lag": leader.LogEndOffset - slowest.LogEndOffset,
			"max_follower_lag_time_ms": cli.NullIfNegative(lagMs),
			"voters":                   q.replicasJSON(q.CurrentVoters), "observers": q.replicasJSON(q.Observers),
		})
		return
	}
	for _, line := range []struct {
		name  string
		value any
	}{
		{"ClusterId", clusterID},
		{"LeaderId", q.LeaderID},
		{"LeaderEpoch", q.LeaderEpoch},
		{"HighWatermark", q.HighWatermark},
		{"MaxFollowerLag", leader.LogEndOffset - slowest.LogEndOffset},
		{"MaxFollowerLagTimeMs", lagMs},
		{"CurrentVoters", q.formatReplicas(q.CurrentVoters)},
		{"CurrentObservers", q.formatReplicas(q.Observers)},
	} {
		fmt.Fprintf(env.Out, "%-24s%v\n", line.name+":", line.value)
	}
}

// formatReplicas returns a JSON list of the replicas' IDs, with their directory IDs and endpoints if known.
func (q *quorumView) formatReplicas(list []quorumReplica) string {
	all := make([]string, len(list))
	for i, r := range list {
		var text strings.Builder
		fmt.Fprintf(&text, `{"id": %d`, r.ReplicaID)
		if id := meta.UUID(r.ReplicaDirectoryID); id != (meta.UUID{}) {
			fmt.Fprintf(&text, `, "directoryId": "%s"`, id)
		}
		for _, n := range q.nodes {
			if n.NodeID != r.ReplicaID || len(n.Listeners) == 0 {
				continue
			}
			var endpoints []string
			for _, l := range n.Listeners {
				endpoints = append(endpoints,
					fmt.Sprintf(`"%s://%s"`, l.Name, net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port)))))
			}
			text.WriteString(`, "endpoints": [` + strings.Join(endpoints, ", ") + "]")
		}
		all[i] = text.String() + "}"
	}
	return "[" + strings.Join(all, ", ") + "]"
}

func printReplication(env *cli.Env, q *quorumView, readable bool) {
	leader := q.leader()
	now := time.Now().UnixMilli()
	formatTime := func(ms int64) any {
		if env.WantsJSON() {
			return cli.NullIfNegative(ms)
		}
		if !readable || ms < 0 {
			return ms
		}
		return fmt.Sprintf("%d ms ago", max(now-ms, 0))
	}
	rows := [][]any{{
		"NodeId", "DirectoryId", "LogEndOffset", "Lag", "LastFetchTimestamp", "LastCaughtUpTimestamp", "Status",
	}}
	add := func(r quorumReplica, status string) {
		rows = append(rows, []any{
			r.ReplicaID, cli.FormatUUID(r.ReplicaDirectoryID), r.LogEndOffset, leader.LogEndOffset - r.LogEndOffset,
			formatTime(r.LastFetchTimestamp), formatTime(r.LastCaughtUpTimestamp), status,
		})
	}
	add(leader, "Leader")
	for _, v := range q.CurrentVoters {
		if v.ReplicaID != leader.ReplicaID {
			add(v, "Follower")
		}
	}
	for _, v := range q.Observers {
		add(v, "Observer")
	}
	printTable(env, rows)
}
