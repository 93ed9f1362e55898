//go:build processes && linux

package apply

import (
	"fmt"
	"math"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// TestScale compares the processor time of the tool and the node together, for plans of two sizes. It takes
// the least of several runs, because other work on the machine can only add to it.
func TestScale(t *testing.T) {
	const small, large, maxRatio = 1000, 10_000, 12
	e := suite.New(t)
	node := e.NewKafka("node", launch.Kalda, 1)
	suite.Must(t, node.ConfigureSingle(""))
	suite.Must(t, node.Start())
	s := &site{Env: e, t: t, profile: filepath.Join(e.Work, "client.properties")}
	s.write("client.properties", "default.api.timeout.ms=300000\nbootstrap.servers="+node.Address())

	costs := map[string][]time.Duration{}
	for _, size := range []int{small, large} {
		measure := func(plan, prefix, retention string, exitCode int) {
			s.write("scale.yaml", manyTopics(prefix, size, retention))
			costs[plan] = append(costs[plan], s.leastCost(node, exitCode))
		}
		s.apply(manyTopics("t", size, "7d"), "--execute", 0, "Done")
		measure("no differences", "t", "7d", 0)
		measure("all topics change", "t", "8d", 2)
		measure("all topics are new", "new", "7d", 2)
	}
	for plan, cost := range costs {
		ratio := float64(cost[1]) / float64(cost[0])
		t.Logf("%s: %v for %d topics, %v for %d: %.1f times", plan, cost[0], small, cost[1], large, ratio)
		if ratio > maxRatio {
			t.Errorf("%s: the large plan costs %.1f times the small one; want at most %d", plan, ratio, maxRatio)
		}
	}
}

func manyTopics(prefix string, n int, retention string) string {
	var file strings.Builder
	file.WriteString("topics:\n")
	for i := range n {
		fmt.Fprintf(&file, "  %s-%d: {partitions: 1, replicas: 1, config: {retention.ms: %s}}\n", prefix, i, retention)
	}
	return file.String()
}

func (s *site) leastCost(node *launch.Kafka, exitCode int) time.Duration {
	least := time.Duration(math.MaxInt64)
	for range 5 {
		before, errBefore := node.CPU()
		cmd := s.command("apply scale.yaml --check")
		out, err := cmd.CombinedOutput()
		after, errAfter := node.CPU()
		suite.Must(s.t, errBefore, errAfter)
		if cmd.ProcessState.ExitCode() != exitCode {
			s.t.Fatalf("FAIL the plan ended with %v; want exit code %d:\n%.2000s", err, exitCode, out)
		}
		least = min(least, after-before+cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime())
	}
	return least
}
