//go:build processes

package migration

import (
	"errors"
	"fmt"
	"syscall"
	"testing"

	"github.com/kalda/kalda/test/cluster"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// kafka39 runs with a static quorum and without KIP-848 groups.
const kafka39 = "kafka-3.9"

// TestMixed replaces Apache's nodes by Kalda and back, one at a time, on the same folders and under load.
func TestMixed(t *testing.T) {
	for _, version := range []string{"4.4", "4.3", "4.2", "4.1", "4.0", "3.9"} {
		t.Run(version, func(t *testing.T) {
			suite.Must(t, replaceNodes(suite.New(t), launch.Apache, "kafka-"+version))
		})
	}
}

// TestRollback does the same with the nodes of Kalda's previous release.
func TestRollback(t *testing.T) {
	suite.Must(t, replaceNodes(suite.New(t), launch.Previous, ""))
}

// replaceNodes begins and ends with nodes of the other kind. For Apache's, release names the jars.
func replaceNodes(e *suite.Env, other, release string) error {
	m := cluster.NewWorkload(cluster.New(e, other))
	if err := formatNodes(m, release); err != nil {
		return err
	}
	ok := e.Check("three "+other+" nodes serve the workload", func() error { return m.Start(release != kafka39) })
	kinds := []string{"kalda", "kalda", "kalda", other, other, other}
	if testing.Short() {
		kinds = kinds[:cluster.Size+1]
	}
	for step, kind := range kinds {
		n := m.Nodes[step%cluster.Size]
		ok = ok && e.Check(fmt.Sprintf("node %d becomes %s and leads partitions", n.ID, kind), func() error {
			return m.Restart(n, kind, syscall.SIGTERM)
		})
		if m.Nodes[0].Kind == m.Nodes[cluster.Size-1].Kind {
			continue
		}
		majority := m.Nodes[1].Kind
		ok = ok && e.Check(majority+" leads the mixed quorum", func() error { return m.MoveQuorumTo(majority) })
		ok = ok && (testing.Short() || e.Check("the active controller is killed and recovers", m.KillActiveController))
	}
	if ok {
		m.Verify()
	}
	return nil
}

func formatNodes(m *cluster.Workload, release string) error {
	quorum, flags := m.StaticQuorum(), []string{}
	if release != kafka39 {
		quorum = m.DynamicQuorum()
		flags = []string{"--initial-controllers", launch.List(m.Nodes, func(n *launch.Kafka) string {
			return fmt.Sprintf("%s:directory%012dA", n.Voter(), n.ID)
		})}
	}
	return launch.Each(m.Nodes, func(n *launch.Kafka) error {
		n.Release = release
		return errors.Join(cluster.ConfigureKRaft(n, quorum+"broker.heartbeat.interval.ms=500\n"), n.Format(flags...))
	})
}
