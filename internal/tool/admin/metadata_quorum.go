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
				{Name: "status", Help: "A short summary of the quorum."},
				{Name: "replication", Help: "How far each member is."},
				{Name: "human-readable", Help: "Show how long ago, instead of timestamps."},
			}},
			Run: func(env *cli.Env, o *opt.Options) int {
				return onQuorum(env, o, func(p kclient.Props) error {
					return withCluster(env, o, p, func(ctx context.Context, c *cluster) error {
						return describeQuorum(ctx, env, c, o)
					})
				})
			},
		},
	}, quorumChanges()...))
}

// onQuorum is administer with this tool's own words for a file that isn't there.
func onQuorum(env *cli.Env, o *opt.Options, do func(kclient.Props) error) int {
	file := o.Or("command-config", "")
	if _, err := os.Stat(file); file != "" && errors.Is(err, os.ErrNotExist) {
		fmt.Fprintf(env.Err, "Properties file %s does not exist.\n", file)
		return 1
	}
	return administer(env, o, do)
}

type quorumReplica = kmsg.DescribeQuorumResponseTopicPartitionReplicaState

// quorumView is the answer of the leader.
type quorumView struct {
	kmsg.DescribeQuorumResponseTopicPartition
	nodes []kmsg.DescribeQuorumResponseNode
}

func describeQuorum(ctx context.Context, env *cli.Env, c *cluster, o *opt.Options) error {
	switch o.Count("status", "replication") {
	case 0:
		return errors.New("One of --status or --replication must be specified with describe sub-command")
	case 2:
		return errors.New("Only one of --status or --replication should be specified with describe sub-command")
	}
	if o.Has("status") && o.Has("human-readable") {
		return errors.New("The option --human-readable is only supported along with --replication")
	}
	at, err := c.node(ctx)
	if err != nil {
		return err
	}
	q, err := askQuorum(ctx, at)
	if err != nil {
		return err
	}
	if o.Has("replication") {
		printReplication(env, q, o.Has("human-readable"))
		return nil
	}
	nodes, err := c.describe(ctx, false)
	if err == nil {
		printQuorum(env, q, nodes.ClusterID)
	}
	return err
}

func askQuorum(ctx context.Context, at kmsg.Requestor) (*quorumView, error) {
	req := kmsg.NewPtrDescribeQuorumRequest()
	topic, part := kmsg.NewDescribeQuorumRequestTopic(), kmsg.NewDescribeQuorumRequestTopicPartition()
	topic.Topic, topic.Partitions = "__cluster_metadata", append(topic.Partitions, part)
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(ctx, at)
	if err != nil {
		return nil, err
	}
	if err := java.ErrorFor(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, errors.New("the answer holds another partition than was asked for")
	}
	q := &quorumView{resp.Topics[0].Partitions[0], resp.Nodes}
	if kerr.Code(q.ErrorCode) == kerr.NotLeaderOrFollower {
		return nil, errors.New("no active controller is known; check that a majority of the voters runs")
	}
	if err := java.ErrorFor(q.ErrorCode, q.ErrorMessage); err != nil {
		return nil, err
	}
	return q, nil
}

// maxVoterSilence is after how long without a fetch a voter counts as down. Voters fetch twice a second.
const maxVoterSilence = 5 * time.Second

// checkRemoval returns an error if the voters other than v have no live majority.
func (q *quorumView) checkRemoval(v *voter) error {
	var silent []int32
	remaining := 0
	for _, r := range q.CurrentVoters {
		if r.ReplicaID == v.id && r.ReplicaDirectoryID == v.dir {
			continue
		}
		if remaining++; q.leader().LastFetchTimestamp-r.LastFetchTimestamp > maxVoterSilence.Milliseconds() {
			silent = append(silent, r.ReplicaID)
		}
	}
	if len(silent) == 0 || remaining-len(silent) > remaining/2 {
		return nil
	}
	return fmt.Errorf("Removing node %d would end the quorum, because the voters %v do not fetch. Start them, or remove them first.", v.id, silent)
}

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
	lag := int64(0)
	switch {
	case slowest.ReplicaID == leader.ReplicaID:
	case slowest.LastCaughtUpTimestamp < 0 || leader.LastCaughtUpTimestamp < 0:
		lag = -1
	default:
		lag = leader.LastCaughtUpTimestamp - slowest.LastCaughtUpTimestamp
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
		{"MaxFollowerLagTimeMs", lag},
		{"CurrentVoters", q.members(q.CurrentVoters)},
		{"CurrentObservers", q.members(q.Observers)},
	} {
		fmt.Fprintf(env.Out, "%-24s%v\n", line.name+":", line.value)
	}
}

// members are ids with what else is known of them.
func (q *quorumView) members(list []quorumReplica) string {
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
			var at []string
			for _, l := range n.Listeners {
				at = append(at, fmt.Sprintf(`"%s://%s"`, l.Name, net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port)))))
			}
			text.WriteString(`, "endpoints": [` + strings.Join(at, ", ") + "]")
		}
		all[i] = text.String() + "}"
	}
	return "[" + strings.Join(all, ", ") + "]"
}

func printReplication(env *cli.Env, q *quorumView, readable bool) {
	leader := q.leader()
	now := time.Now().UnixMilli()
	when := func(ms int64) string {
		if !readable || ms < 0 {
			return strconv.FormatInt(ms, 10)
		}
		return fmt.Sprintf("%d ms ago", max(now-ms, 0))
	}
	rows := [][]any{{
		"NodeId", "DirectoryId", "LogEndOffset", "Lag", "LastFetchTimestamp",
		"LastCaughtUpTimestamp",
		"Status",
	}}
	add := func(r quorumReplica, status string) {
		rows = append(rows, []any{
			r.ReplicaID, meta.UUID(r.ReplicaDirectoryID), r.LogEndOffset, leader.LogEndOffset - r.LogEndOffset,
			when(r.LastFetchTimestamp), when(r.LastCaughtUpTimestamp), status,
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
