package health

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestOldClientTracker_IsBoundedAndForgets(t *testing.T) {
	var tracker OldClientTracker
	now, daily := time.Unix(1e9, 0), Client{ID: "daily", Address: "a"}
	for _, request := range []string{"Produce v2", "Fetch v3", "Produce v2"} {
		tracker.Observe(now, daily, request)
	}
	if tracker.Report(now, OldVersionsKept).Incomplete {
		t.Error("a list of one client is incomplete")
	}
	long := strings.Repeat("x", 30_000)
	for i := range 3 * MaxListed {
		tracker.Observe(now, Client{fmt.Sprint(i, long), long, long, "b"}, "Fetch v0")
	}
	r := tracker.Report(now.Add(24*time.Hour), OldVersionsKept)
	if len(r.Clients) != MaxListed || !r.Incomplete || len(fmt.Sprint(r)) > MaxListed*4*maxClientText {
		t.Errorf("%d clients in %d bytes; incomplete: %t", len(r.Clients), len(fmt.Sprint(r)), r.Incomplete)
	}
	if c := r.Clients[0]; c.Client != daily || fmt.Sprint(c.Requests, c.Idle) != "[Fetch v3 Produce v2] 24h0m0s" {
		t.Errorf("the first client is %+v", c)
	}
	if groups := GroupOldClients([]*Report{nil, {OldClients: r}}, OldVersionsKept); len(groups) != 3 {
		t.Errorf("%d groups, want two applications and the rest", len(groups))
	}
	if tracker.Report(now.Add(oldClientMemory+1), OldVersionsKept) != nil {
		t.Error("silent clients stay listed")
	}
}

func TestOldClients_AreNamedOnceAndOnlyAsInfo(t *testing.T) {
	client := Client{"billing\n\x1b[2J", "sarama 1.2", "User:alice", "192.0.2.1"}
	for support, effect := range map[OldVersionSupport]string{
		OldVersionsUntilUpgrade: "served until", OldVersionsKept: "setting keeps", OldVersionsRefused: "refused",
	} {
		c := healthyCluster()
		for i, request := range []string{"Produce v2", "Fetch v3"} {
			seen := OldClient{client, []string{request}, time.Duration(i+1) * time.Second}
			c.Brokers[i].Report.OldClients = &OldClients{Support: support, Clients: []OldClient{seen}}
		}
		expectFindings(t, c.Findings(nil), "info:old-request-versions")
		const (
			where = `client "billing\n\x1b[2J" from 192.0.2.1 (1s ago)`
			cause = `clients of "User:alice" (software "sarama 1.2") send request versions that Kafka 4 removed: Fetch v3, Produce v2`
		)
		if f := c.Findings(nil)[0]; f.Where != where || f.Cause != cause || !strings.Contains(f.Effect, effect) {
			t.Errorf("%s: the finding is %+v; want the place %q, the cause %q and an effect with %q",
				support, f, where, cause, effect)
		}
		limited := c.Findings(seesNothing{})
		expectFindings(t, limited, "info:old-request-versions")
		for _, name := range []string{"billing", "sarama", "alice", client.Address} {
			if strings.Contains(fmt.Sprint(limited), name) {
				t.Errorf("a viewer sees %s", name)
			}
		}
	}
}
