package doctor

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

const endpointTypeController = 2 // DescribeCluster's endpoint type

// controllerAddrs returns the addresses of the controllers that the configuration names, or nil if this node
// is the only controller.
func (x *examination) controllerAddrs() (addrs []string) {
	for _, v := range x.cfg.Voters {
		addrs = append(addrs, net.JoinHostPort(v.Host, strconv.Itoa(v.Port)))
	}
	for _, b := range x.cfg.BootstrapServers {
		addrs = append(addrs, net.JoinHostPort(b.Host, strconv.Itoa(b.Port)))
	}
	slices.Sort(addrs)
	addrs = slices.Compact(addrs)
	if len(addrs) == 1 && x.cfg.Controller && (len(x.cfg.Voters) == 1 || x.cfg.BootstrapsFromItself()) {
		return nil
	}
	return addrs
}

// checkControllers checks that the configured controllers form one quorum of this node's cluster.
func (x *examination) checkControllers(ctx context.Context) {
	x.checkVoterAddresses()
	addrs, voters := x.controllerAddrs(), x.votersInOwnLog()
	x.checkOwnVoter(voters)
	leaders, answered := x.findLeaders(ctx, voters)
	runningNodeNeedsQuorum := len(x.lockedDirs) > 0 && (len(addrs) > 0 || len(voters) > 1)
	switch {
	case len(leaders) > 1:
		x.addFinding(Error, "quorum", health.Abbreviate(addrs), fmt.Sprintf("the controllers name different leaders: %v", leaders),
			"Run the doctor again. If the leaders still differ, the controllers have formed separate clusters. "+
				"Only one node may be formatted with --standalone, and all nodes need the same controller.quorum.voters.")
	case len(leaders) == 0 && x.isRefused && (answered || len(x.lockedDirs) > 0):
		x.addFinding(Error, "quorum", health.Abbreviate(addrs),
			"cannot tell whether the quorum has a leader: a controller refuses this file's certificate or login",
			"Correct the security settings before you restart this node. Check the quorum with --bootstrap-server.")
	case len(leaders) == 0 && (answered || runningNodeNeedsQuorum):
		x.reportNoLeader(addrs, voters)
	}
}

// findLeaders returns the ids of the controllers that claim to be the leader. Only a leader's own answer
// counts, because the others keep naming the last leader that they knew. answered reports whether a
// configured controller of this cluster answered with anything but an authorization error.
func (x *examination) findLeaders(
	ctx context.Context, voters []record.Voter,
) (leaders []int32, answered bool) {
	var candidates []string
	for _, addr := range x.controllerAddrs() {
		if cluster := x.describeController(ctx, addr); cluster != nil {
			candidates = append(candidates, addr)
			x.liveControllers = append(x.liveControllers, addr)
			answered = answered || kerr.Code(cluster.ErrorCode) != kerr.ClusterAuthorizationFailed
			for _, c := range cluster.Brokers {
				if c.NodeID == cluster.ControllerID {
					candidates = append(candidates, hostPort(c.Host, int(c.Port)))
				}
			}
		}
	}
	for _, v := range voters {
		// An address in this node's metadata log may belong to a controller of another cluster by now.
		if addr := x.voterAddr(&v); !slices.Contains(x.controllerAddrs(), addr) &&
			x.isControllerOfThisCluster(ctx, addr) {
			candidates = append(candidates, addr)
		}
	}
	slices.Sort(candidates)
	for _, addr := range slices.Compact(candidates) {
		resp, err := x.sendRequest(ctx, x.controllerNetwork(), addr, kafkaquery.QuorumRequest())
		if err == nil {
			code := kerr.Code(resp.(*kmsg.DescribeQuorumResponse).ErrorCode)
			x.isRefused = x.isRefused || code == kerr.ClusterAuthorizationFailed
		}
		quorum := leaderQuorumState(resp, err)
		if quorum != nil && !slices.Contains(leaders, quorum.LeaderID) {
			leaders = append(leaders, quorum.LeaderID)
		}
	}
	return leaders, answered
}

func (x *examination) isControllerOfThisCluster(ctx context.Context, addr string) bool {
	resp, err := x.sendRequest(ctx, x.controllerNetwork(), addr, controllersRequest())
	return err == nil && resp.(*kmsg.DescribeClusterResponse).ClusterID == x.clusterID
}

func controllersRequest() kmsg.Request {
	return &kmsg.DescribeClusterRequest{EndpointType: endpointTypeController}
}

// checkVoterAddresses finds the mistakes in controller.quorum.voters that can be detected without a running
// cluster.
func (x *examination) checkVoterAddresses() {
	where, owners := x.keyLocation("controller.quorum.voters"), map[string]int32{}
	for _, v := range x.cfg.Voters {
		addr := hostPort(v.Host, v.Port)
		if other, taken := owners[addr]; taken {
			x.addFinding(Error, "quorum", where, fmt.Sprintf("voters %d and %d both have the address %s", other, v.ID, addr),
				"Give each voter its own host or port.")
		}
		owners[addr] = v.ID
		onPort := func(l config.Listener) bool { return l.Port == v.Port }
		if len(x.cfg.Voters) > 1 && v.ID == x.cfg.NodeID && slices.ContainsFunc(x.cfg.BrokerListeners, onPort) &&
			!slices.ContainsFunc(slices.Concat(x.cfg.ControllerListeners, x.cfg.AdvertisedControllers), onPort) {
			x.addFinding(Error, "quorum", where, fmt.Sprintf("voter %d is listed with the port of its broker listener", v.ID),
				"Use the port of the listener in controller.listener.names.")
		}
	}
}

// describeController sends DescribeCluster to the configured controller at addr, and returns the response. If
// no controller of this cluster answers there, it adds a finding and returns nil.
func (x *examination) describeController(ctx context.Context, addr string) *kmsg.DescribeClusterResponse {
	resp, err := x.sendRequest(ctx, x.controllerNetwork(), addr, controllersRequest())
	if err != nil {
		x.isRefused = x.isRefused || isSecurityRejection(err)
		severity := Warning
		if len(x.lockedDirs) == 0 && !peer.IsSecurityError(err) { // The whole cluster may be stopped on purpose.
			severity = Info
		}
		x.addFinding(severity, "quorum", addr, "the controller does not answer: "+rootCause(err).Error(),
			"Start the controller, or correct its address in controller.quorum.*.")
		return nil
	}
	switch r := resp.(*kmsg.DescribeClusterResponse); {
	case kerr.Code(r.ErrorCode) == kerr.MismatchedEndpointType:
		x.addFinding(Error, "quorum", addr, "the address is a broker's listener, not a controller's",
			"In controller.quorum.*, use the port of the listener in controller.listener.names.")
	case r.ErrorCode != 0:
		// The request was not authorized, the controller has no metadata yet, or its metadata.version is older than
		// KIP-919.
		return r
	case x.clusterID != "" && r.ClusterID != x.clusterID:
		x.addFinding(Error, "quorum", addr, fmt.Sprintf("the controller's cluster.id is %s, but this node's is %s", r.ClusterID,
			x.clusterID), "Correct controller.quorum.*, or format all nodes of a new cluster with the same id.")
	default:
		return r
	}
	return nil
}

// leaderQuorumState unpacks the response to DescribeQuorum. It returns nil unless the leader answered.
func leaderQuorumState(resp kmsg.Response, err error) *kmsg.DescribeQuorumResponseTopicPartition {
	if err != nil {
		return nil
	}
	for _, t := range resp.(*kmsg.DescribeQuorumResponse).Topics {
		if len(t.Partitions) > 0 && t.Partitions[0].ErrorCode == 0 {
			return &t.Partitions[0]
		}
	}
	return nil
}

// compareStaticVoters checks controller.quorum.voters against the voters that the leader reports. It skips a
// dynamic quorum, which it recognizes because only dynamic voters have directory ids.
func (x *examination) compareStaticVoters(members []health.QuorumMember) {
	var listed, actual []int32
	for _, v := range x.cfg.Voters {
		listed = append(listed, v.ID)
	}
	for _, m := range members {
		if !m.Voter {
			continue
		}
		if m.Directory != (meta.UUID{}) {
			return
		}
		actual = append(actual, int32(m.ID))
	}
	slices.Sort(listed)
	slices.Sort(actual)
	if len(listed) > 0 && len(actual) > 0 && !slices.Equal(listed, actual) {
		x.addFinding(Error, "quorum", x.keyLocation("controller.quorum.voters"),
			fmt.Sprintf("the file lists the voters %v, but the active controller has the voters %v", listed, actual),
			"Use the active controller's list everywhere. To change voters, upgrade to kraft.version=1.")
	}
}

// checkStaticVotersAreSet reports a controller whose quorum-state file was last written in a static quorum,
// but which has no voters now, neither in controller.quorum.voters nor in its metadata log.
func (x *examination) checkStaticVotersAreSet(file string) {
	const what = "the quorum was created with controller.quorum.voters, which is no longer set"
	switch {
	case !x.cfg.Controller || len(x.cfg.Voters) > 0 || len(x.votersInOwnLog()) > 0:
	case x.cfg.BootstrapsFromItself():
		x.addFinding(Error, "data", file, what+", and controller.quorum.bootstrap.servers names only this node, so there are no voters and the node cannot start", x.cfg.SoleVoterAdvice(x.options.File))
	default:
		x.addFinding(Warning, "data", file, what+", so this controller cannot vote",
			"Set controller.quorum.voters again. Remove it only after `kalda features upgrade --feature kraft.version=1`.")
	}
}
