//go:build long

package web_test

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/testing/clustertest"
)

func TestSorting(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1})
	c.CreateTopic("a", 52, 1)
	c.CreateTopic("b", 1, 1)
	c.CreateTopic("c", 2, 1)
	c.Produce("a", 51, "1")
	c.Produce("b", 0, "1", "2", "3")
	c.Produce("c", 0, "1", "2")
	commit(c, "b", map[string]int64{"x": 2, "y": 3, "z": 0})
	commit(c, "c", map[string]int64{"z": 1})
	v := visit(t, c.Nodes[0])
	for path, pattern := range map[string]string{
		"/topics?sort=-topic":        ` c in sync .* b in sync .* a in sync`,
		"/topics?sort=partitions":    ` b in sync .* c in sync .* a in sync`,
		"/topics?sort=-records":      ` b in sync 1 1 1 of 1 3 .* c in sync .* a in sync`,
		"/topics?sort=unknown":       ` a in sync .* b in sync .* c in sync`,
		"/topics/a?sort=-end":        `Bytes out 51 in sync`, // from the second page
		"/topics/b?sort=-group":      ` z Empty .* y Empty .* x Empty`,
		"/groups":                    ` z Empty .* x Empty .* y Empty`,
		"/groups?sort=lag":           ` y Empty .* x Empty classic 0 1 1 \d.* z Empty`,
		"/groups?sort=age":           `Lag, time y Empty`,
		"/group?name=z&sort=lag":     ` c 1 none .* c 0 1 2 1 .* b 0 0 3 3 `,
		"/brokers/1?sort=-topic":     `Size c 1 leader`,
		"/brokers/1?sort=size&page=": `Size \S+ \d+ leader \S+ 0 B`,
	} {
		v.expect(path, pattern)
	}
	_, body := v.fetch("/topics/a?sort=-end&page=2")
	if want := `aria-sort="descending"><a href="./topics/a?sort=end">`; !strings.Contains(body, want) {
		t.Errorf("the page lacks %s", want)
	}
}

func TestBrokersSettingsAndMoves(t *testing.T) {
	for name, cfg := range map[string]clustertest.Config{
		"KRaft": {Combined: 1, Brokers: 2}, "ZooKeeper": {ZooKeepers: 1, Brokers: 3},
	} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t, cfg, "log.segment.bytes=7654321")
			c.CreateTopicOn("t", []int32{2}, "retention.ms=987654321")
			c.Produce("t", 0, "a")
			v := visit(t, c.Node(1))
			v.expect("/brokers", `3 of 3 up`)
			v.expect("/brokers/2", `Leaders 1 Replicas 1 .* online 1 \d+ B .* t 0 leader .* log.segment.bytes 7654321 broker's file`,
				"log.retention.hours")
			v.expect("/brokers/9", `^404`)
			v.expect("/topics/t", `retention.ms about 11.4 days 987654321 this topic.* segment.bytes about 7.3 MiB 7654321 broker's file.* cleanup.policy delete default`)
			v.expect("/moves", `No partition is being reassigned`)
			v.expect("/acls", `No ACLs`)

			// The move waits, because the new replica cannot reach the leader.
			c.Node(2).Stop()
			var move kadm.AlterPartitionAssignmentsReq
			move.Assign("t", 0, []int32{3})
			admin := c.Admin()
			c.Eventually(func(ctx context.Context) error {
				results, err := admin.AlterPartitionAssignments(ctx, move)
				if err != nil {
					return err
				}
				return results.Error()
			})
			v.expect("/moves", `1 partition, – left .* t 0 2 3 – – – `)
			v.expect("/brokers/2", `Broker 2 down .* t 0 offline`)
			v.expect("/topics/t", `settings: .* retention.ms about 11.4 days 987654321 this topic`, "cleanup.policy")
			c.Node(2).Start()
			v.expect("/moves", `No partition is being reassigned`)
		})
	}
}

func TestUnknownTopicSettingsStayHiddenWithoutALeader(t *testing.T) {
	c := startCluster(t, clustertest.Config{ZooKeepers: 1, Brokers: 2})
	session := c.ZooKeeperSession()
	for _, n := range [][2]string{
		{"/config/topics/t", `{"version":1,"config":{"vendor.password":"hunter2","retention.ms":"987654321"}}`},
		{"/brokers/topics/t", `{"version":1,"partitions":{"0":[2]}}`},
	} {
		_, err := session.Create(t.Context(), znodeFor(n[0], n[1], "world", "anyone"))
		check(t, err)
	}
	v := visit(t, c.Node(1))
	v.expect("/topics/t", `987654321 .*cleanup.policy`, "hunter2")
	c.Node(2).Stop()
	v.expect("/topics/t", `settings: .*987654321`, "hunter2", "cleanup.policy")
}
