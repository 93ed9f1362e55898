package health

import (
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
)

func expectFindings(t *testing.T, findings []Finding, want string) {
	t.Helper()
	if got := summarize(t, findings); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestBrokenLinkExplainsMissingReplicas(t *testing.T) {
	for login, want := range map[bool]string{true: "broker-login-failing@3", false: "advertised-address-unreachable@1"} {
		c := healthyCluster()
		c.Topics[0].Partitions[0].ISR = ids{1, 2}
		c.Brokers[2].Report.BrokenLinks = []BrokenLink{{To: 1, LoginFailed: login}}
		expectFindings(t, c.Findings(nil), "error:"+want+"+under-replicated")
	}
}

func TestNodeWithAWrongPasswordBlamesNoOther(t *testing.T) {
	c := healthyCluster()
	c.Origin, c.OriginObserves = c.Brokers[1].Report, true
	for _, b := range c.Brokers {
		b.Contact, b.LoginFailed, b.Report = Silent, true, nil
	}
	expectFindings(t, c.Findings(nil), "error:broker-login-failing@2")
}

func TestBrokenLinksAreBlamedOnTheirCommonNode(t *testing.T) {
	type links = [][2]meta.NodeID // from a follower to a leader
	for _, tc := range []struct {
		broken, working links
		node, advice    string
	}{
		{links{{3, 1}, {3, 2}}, nil, "3", "on the machine of broker 3"},
		{links{{3, 1}}, links{{2, 1}}, "3", "on the machine of broker 3"},
		{links{{1, 3}, {2, 3}}, nil, "3", "advertised.listeners"},
		{links{{1, 3}}, links{{1, 2}}, "3", "advertised.listeners"},
		{links{{1, 3}, {2, 3}, {3, 1}, {3, 2}}, nil, "3", "firewall"},
		{links{{2, 1}}, links{{2, 3}, {3, 1}}, "2", "between these two"},
	} {
		for login, name := range map[bool]Name{true: BrokerLoginFailing, false: AddressUnreachable} {
			c := healthyCluster()
			for _, l := range tc.broken {
				r := c.Broker(l[0]).Report
				r.BrokenLinks = append(r.BrokenLinks, BrokenLink{To: l[1], LoginFailed: login})
			}
			for _, l := range tc.working {
				r := c.Broker(l[0]).Report
				r.FetchesFrom = append(r.FetchesFrom, l[1])
			}
			findings := c.Findings(nil)
			expectFindings(t, findings, "error:"+string(name)+"@"+tc.node)
			if !login && !strings.Contains(findings[0].Next, tc.advice) {
				t.Errorf("%+v: the advice is %q", tc, findings[0].Next)
			}
		}
	}
}

func TestNodeThatCannotDialBlamesNoOther(t *testing.T) {
	for _, contact := range []Contact{NoConnection, WrongAddress} {
		c := healthyCluster()
		c.Origin, c.OriginObserves = c.Brokers[2].Report, true
		for _, b := range c.Brokers[:2] {
			b.Contact, b.Report = contact, nil
		}
		expectFindings(t, c.Findings(nil), "error:advertised-address-unreachable@3")
	}
}

func TestLinkAdviceProtectsTheLastCopies(t *testing.T) {
	for _, isr := range []ids{{1}, {1, 2}, {1, 2, 3}} {
		c := healthyCluster()
		c.Topics[0].Partitions[0].ISR = isr
		c.Brokers[2].Report.BrokenLinks = []BrokenLink{{To: 1}}
		advice := c.Findings(nil)[0].Next
		if strings.Contains(advice, "no in-sync replica to spare for orders-0") != (len(isr) < 3) {
			t.Errorf("with the ISR %v, the advice is %q", isr, advice)
		}
	}
}

func TestConnectionLimitExplainsASilentBroker(t *testing.T) {
	c := healthyCluster()
	b := c.Brokers[1]
	b.Contact, b.Report, b.Connections = Silent, nil, &ConnectionCount{Open: 20, Max: 20}
	expectFindings(t, c.Findings(nil), "error:connection-limit@2+broker-unresponsive")
	b.Contact = NoConnection
	c.Quorum = []QuorumMember{{ID: 2, Voter: true, Leader: true}}
	expectFindings(t, c.Findings(nil), "error:connection-limit@2+broker-unresponsive")
}

func TestABrokerThatHasHandedOverIsStillBlamed(t *testing.T) {
	c := healthyCluster()
	c.Broker(3).Report.FailedCallBacks = map[meta.NodeID]string{1: "c:9091: timeout", 2: "c:9091: timeout"}
	expectFindings(t, c.Findings(nil), "error:advertised-address-unreachable@3")
}
