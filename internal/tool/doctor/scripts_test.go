//go:build long

package doctor

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/testing/clustertest"
)

func TestScripts_FindOfflinePartitionsWithABrokerDown(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Combined: 1, Brokers: 1}, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("pair", []int32{1, 2})
		c.CreateTopicOn("single", []int32{2})
		c.Node(2).Kill()
		time.Sleep(time.Minute)
		r := examineCluster(t, c, Options{Bootstrap: c.Node(1).Addr()})
		var out strings.Builder
		r.WriteText(&out, true)
		panicOn(r.WriteJSON(&out))
		for _, want := range []string{
			`: 1 brokers, 2 topics$`,
			`^ERROR +broker-down: broker 2 `,
			`^ERROR +cluster: 1 partitions have no leader\n +at single-0$`,
			`^WARNING +cluster: 1 partitions are under-replicated\n +at pair-0$`,
			`"check": "cluster",\s+"what": "1 partitions have no leader",\s+"where": "single-0"`,
			`"symptoms": "partition-offline,`,
		} {
			if !regexp.MustCompile("(?m)" + want).MatchString(out.String()) {
				t.Errorf("no %s in:\n%s", want, &out)
			}
		}
	})
}

func TestScripts_TheRightToDescribeIsEnough(t *testing.T) {
	cfg := clustertest.Config{Combined: 1, Properties: []string{
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"allow.everyone.if.no.acl.found=true",
	}}
	clustertest.Run(t, cfg, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("t", []int32{1})
		acl := kadm.NewACLs().Topics("*").Allow("User:ANONYMOUS").Operations(kadm.OpDescribe)
		_, err := kadm.NewClient(c.Client()).CreateACLs(t.Context(), acl.ResourcePatternType(kadm.ACLPatternLiteral))
		panicOn(err)
		time.Sleep(time.Second)
		for strict, want := range map[bool]int{false: 0, true: 1} {
			r := examineCluster(t, c, Options{Bootstrap: c.Node(1).Addr(), Strict: strict})
			if r.ExitCode() != want || len(r.Findings) != 1 || len(r.Checked)-len(r.Passed) != want {
				t.Errorf("strict=%t: %+v", strict, r)
			}
		}
	})
}
