package doctor

import (
	"context"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/transport"
)

func TestQuorum_ConfiguredControllers(t *testing.T) {
	good := &kmsg.DescribeClusterResponse{ClusterID: "c", ControllerID: 1}
	leaderless := &kmsg.DescribeClusterResponse{ClusterID: "c", ControllerID: -1}
	denied := &kmsg.DescribeClusterResponse{ErrorCode: int16(kerr.ClusterAuthorizationFailed)}
	for want, answers := range map[string]map[string]*kmsg.DescribeClusterResponse{
		"":                  {"a:1": good, "b:1": good},
		"does not answer":   {"a:1": good},
		"different leaders": {"a:1": good, "b:1": {ClusterID: "c", ControllerID: 2}},
		"cluster.id is d":   {"a:1": good, "b:1": {ClusterID: "d", ControllerID: 2}},
		"broker's listener": {"a:1": good, "b:1": {ErrorCode: int16(kerr.MismatchedEndpointType)}},
		"refuses this file": {"a:1": denied, "b:1": denied},
		"has no leader":     {"a:1": leaderless, "b:1": leaderless},
		"recover-quorum":    {"a:1": leaderless, "b:1": good}, // Node 2 names a leader that does not lead.
	} {
		p, x := newClusterExamination(t)
		x.Findings, x.lockedDirs["/d"] = nil, 1
		x.cfg.Voters = []config.Voter{{ID: 1, Host: "a", Port: 1}, {ID: 2, Host: "b", Port: 1}}
		p.host.SendRequest = func(_ context.Context, _ transport.Network, addr string, req kmsg.Request) (kmsg.Response, error) {
			if answers[addr] == nil {
				return nil, syscall.ECONNREFUSED
			}
			if _, ok := req.(*kmsg.DescribeQuorumRequest); !ok {
				return answers[addr], nil
			}
			if answers[addr] == denied {
				return &kmsg.DescribeQuorumResponse{ErrorCode: denied.ErrorCode}, nil
			}
			state := kmsg.DescribeQuorumResponseTopicPartition{LeaderID: answers[addr].ControllerID}
			if state.LeaderID != map[string]int32{"a:1": 1, "b:1": 2}[addr] {
				state.ErrorCode = int16(kerr.NotLeaderOrFollower)
			}
			return &kmsg.DescribeQuorumResponse{Topics: []kmsg.DescribeQuorumResponseTopic{
				{Partitions: []kmsg.DescribeQuorumResponseTopicPartition{state}},
			}}, nil
		}
		x.checkControllers(t.Context())
		if len(x.Findings) != min(len(want), 1) || want != "" && !strings.Contains(x.Findings[0].Problem+x.Findings[0].Advice, want) {
			t.Errorf("want %q, found %+v", want, x.Findings)
		}
	}
}

func TestQuorum_StaticVotersThatDifferFromTheLeaders(t *testing.T) {
	for _, tc := range []struct {
		voters []health.QuorumMember
		want   int
	}{
		{[]health.QuorumMember{{Voter: true, ID: 2}, {Voter: true, ID: 1}}, 0},
		{[]health.QuorumMember{{Voter: true, ID: 1, Directory: [16]byte{1}}}, 0},
		{[]health.QuorumMember{{Voter: true, ID: 1}}, 1},
	} {
		_, x := newClusterExamination(t)
		x.Findings, x.options.File, x.cfg.Voters = nil, "server.properties", []config.Voter{{ID: 1}, {ID: 2}}
		x.compareStaticVoters(tc.voters)
		if len(x.Findings) != tc.want {
			t.Errorf("compareStaticVoters(%+v) found %+v; want %d findings", tc.voters, x.Findings, tc.want)
		}
	}
}

func TestQuorum_VoterAddresses(t *testing.T) {
	for want, ports := range map[string][2]int{
		"":                       {9093, 9193},
		"both have the address":  {9093, 9093},
		"of its broker listener": {9092, 9193},
	} {
		_, x := newClusterExamination(t)
		x.Findings = nil
		x.cfg.BrokerListeners, x.cfg.ControllerListeners = []config.Listener{{Port: 9092}}, []config.Listener{{Port: 9093}}
		x.cfg.AdvertisedControllers = nil
		x.cfg.Voters = []config.Voter{{ID: x.cfg.NodeID, Host: "a", Port: ports[0]}, {ID: 77, Host: "a", Port: ports[1]}}
		x.checkVoterAddresses()
		if len(x.Findings) != min(len(want), 1) || want != "" && !strings.Contains(x.Findings[0].Problem, want) {
			t.Errorf("want %q, found %+v", want, x.Findings)
		}
	}
}

func TestLoopbackIsAWarningOnlyBesideAnotherMachine(t *testing.T) {
	for peer, want := range map[string]Severity{"127.0.0.2": Info, "localhost": Info, "kafka2": Warning} {
		_, x := newClusterExamination(t)
		x.Findings = nil
		x.cfg.Voters = []config.Voter{{ID: x.cfg.NodeID, Host: "127.0.0.1", Port: 1}, {ID: 77, Host: peer, Port: 2}}
		x.checkAdvertisedHost(t.Context(), config.Listener{Name: "PLAINTEXT", Host: "127.0.0.1"})
		if len(x.Findings) != 1 || x.Findings[0].Severity != want {
			t.Errorf("beside %s: want one %v, found %+v", peer, want, x.Findings)
		}
	}
}

func TestQuorum_OwnEntryAmongTheRecordedVoters(t *testing.T) {
	for want, controller := range map[string]bool{"different directory id": true, "lacks the controller role": false} {
		_, x := newClusterExamination(t)
		x.Findings, x.cfg.Controller = nil, controller
		x.checkOwnVoter([]record.Voter{{ID: x.cfg.NodeID, Dir: [16]byte{7}}})
		if len(x.Findings) != 1 || !strings.Contains(x.Findings[0].Problem, want) {
			t.Errorf("want %q, found %+v", want, x.Findings)
		}
	}
}
