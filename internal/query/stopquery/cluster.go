// Package stopquery collects the observations for core/canstop, in `kalda can-stop` and in the nodes.
//
// It keeps no observation from one question to the next. It needs only requests that Apache's servers answer
// too, and uses a node's health report where there is one.
package stopquery

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/canstop"
	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/peer/request"
	"github.com/kalda/kalda/internal/query/healthquery"
	"github.com/kalda/kalda/internal/transport"
)

const (
	callTimeout = 4 * time.Second
	// catchUpTime is how long a follower gets to reach the offset at which its leader's log has ended.
	catchUpTime = time.Second
)

// Cluster is the way to a Kafka cluster.
type Cluster struct {
	Network   transport.Network // with the observer's TLS and SASL settings
	Bootstrap []string
	Addrs     map[int32]string // overrides of advertised addresses
}

// Ask observes the cluster through the first bootstrap server that reaches the controller, and decides
// whether a node can stop.
func (c Cluster) Ask(ctx context.Context, node int32) canstop.Verdict {
	verdict := canstop.Verdict{Node: int64(node), Final: true}
	var skipped []string
	for _, addr := range c.Bootstrap {
		v, err := c.askThrough(ctx, addr, node)
		if err == nil {
			v.Remarks = skipped
			return v
		}
		skipped = append(skipped, fmt.Sprintf("the bootstrap server %s was not used: %v", addr, err))
		v = unknown(int64(node), fmt.Errorf("through %s: %w", addr, err))
		verdict.Obstacles = append(verdict.Obstacles, v.Obstacles...)
		verdict.Final = verdict.Final && v.Final
	}
	if len(c.Bootstrap) == 0 {
		return canstop.Unknown(int64(node), "no broker is known", false)
	}
	return verdict
}

func isDenied(err error) bool {
	return errors.Is(err, kerr.ClusterAuthorizationFailed) || errors.Is(err, kerr.TopicAuthorizationFailed)
}

func unknown(node int64, err error) canstop.Verdict {
	if isDenied(err) {
		const rights = "; the user needs Describe on the cluster, and DescribeConfigs and Describe on the topics"
		return canstop.Unknown(node, err.Error()+rights, true)
	}
	if peer.IsDisconnect(err) {
		return canstop.Unknown(node, err.Error()+"; the node is stopping, or needs other TLS or SASL settings", false)
	}
	return canstop.Unknown(node, err.Error(), peer.IsSecurityError(err))
}

// survey is one observation of a cluster.
type survey struct {
	canstop.Cluster
	node       int32
	brokers    map[int32]kmsg.Requestor
	controller kmsg.Requestor

	restart canstop.Restart
}

// noteRestart looks at a report, which may be nil, if it is that of the node in question.
func (s *survey) noteRestart(r *health.Report) {
	if r != nil && r.ID == int64(s.node) {
		s.restart = RestartOf(r)
	}
}

func (c Cluster) askThrough(ctx context.Context, addr string, node int32) (v canstop.Verdict, err error) {
	bootstrap := healthquery.NewLinks(c.Network, "", callTimeout)
	defer bootstrap.Close()
	server := bootstrap.To(meta.NoNode, addr)
	md, err := request.Metadata(rand.Text()).RequestWith(ctx, server)
	if err != nil {
		return v, err
	}
	links := healthquery.NewLinks(c.Network, nullable.ValueOr(md.ClusterID, ""), callTimeout)
	defer links.Close()
	s := &survey{node: node, brokers: map[int32]kmsg.Requestor{}}
	s.SeesAnyTopic = !deniesTopic(md)
	s.Moves = map[ident.TopicPartition]canstop.Move{}
	for _, b := range md.Brokers {
		at, isOverridden := c.Addrs[b.NodeID]
		if !isOverridden {
			at = net.JoinHostPort(b.Host, fmt.Sprint(b.Port))
		}
		s.brokers[b.NodeID] = links.To(meta.NodeID(b.NodeID), at)
	}
	if err := s.observeControlPlane(ctx, server, md.ControllerID); err != nil {
		return v, err
	}
	// A move may begin or end while the brokers answer, so the moves are listed before and after.
	for _, observe := range []func(context.Context) error{s.addMoves, s.observeBrokers, s.addMoves} {
		if err := observe(ctx); err != nil {
			return v, err
		}
	}
	s.rereadEnds(ctx)
	v = s.Decide(node)
	if !v.CanStop() && !v.Final && clock.Sleep(ctx.Done(), catchUpTime) {
		s.rereadEnds(ctx)
		v = s.Decide(node)
	}
	v.Restart = s.restart
	return v, ctx.Err()
}

// observeControlPlane observes the quorum or ZooKeeper, and finds the controller. Without them, no other
// broker could take over the node's partitions.
func (s *survey) observeControlPlane(ctx context.Context, server kmsg.Requestor, zkController int32) error {
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, server)
	if err != nil {
		return err
	}
	if versions.ErrorCode != 0 {
		return kerr.FromWire(versions.ErrorCode)
	}
	answer, _, err := healthquery.Ask(ctx, server, healthquery.Question{ControlPlane: true})
	if err != nil {
		return err
	}
	for _, c := range answer.Controllers {
		s.noteRestart(c.Report)
	}
	isKRaft := slices.ContainsFunc(versions.ApiKeys, func(api kmsg.ApiVersionsResponseApiKey) bool {
		return api.ApiKey == int16(kmsg.DescribeQuorum)
	})
	if isKRaft {
		s.controller = server
		s.Quorum, err = observeQuorum(ctx, server, answer, slices.Collect(maps.Keys(s.brokers)))
		return err
	}
	isLost := func(f health.Finding) bool { return f.Name == health.ZooKeeperQuorumLost }
	if answer.Ensemble != nil && slices.ContainsFunc(answer.Ensemble.Findings(), isLost) {
		return errors.New("the ZooKeeper ensemble has no quorum")
	}
	s.controller = s.brokers[zkController]
	if s.controller == nil {
		return errors.New("no broker is the controller")
	}
	return nil
}

func (s *survey) addMoves(ctx context.Context) error {
	resp, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(ctx, s.controller)
	if err == nil {
		err = kerr.FromWire(resp.ErrorCode)
	}
	if err != nil {
		return fmt.Errorf("asking the controller for the reassignments: %w", err)
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			id := ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			s.Moves[id] = canstop.Move{
				Adding: p.AddingReplicas, Removing: slices.Concat(s.Moves[id].Removing, p.RemovingReplicas),
			}
		}
	}
	return nil
}
