//go:build processes

package exactlyonce

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/test/cluster"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

const (
	wordCountGroup      = "wordcount"
	wordCountMembers    = 2 * wordCountInstances // one for each thread
	wordCountPartitions = 4
	offsetsTopic        = "__consumer_offsets"
	offsetsPartitions   = 3 // as in cluster.Properties
)

const streamsGroupProperties = `broker.heartbeat.interval.ms=500
default.replication.factor=3
group.streams.min.session.timeout.ms=10000
group.streams.session.timeout.ms=10000
group.streams.min.heartbeat.interval.ms=500
group.streams.heartbeat.interval.ms=500
`

// streamsCluster is one run of the suite.
type streamsCluster struct {
	*cluster.Cluster
	app           *pipeline
	apache, kalda *launch.Kafka // the two coordinators
	bootstrap     *launch.Kafka // never killed
	rounds        int           // of lines written so far

	stable kmsg.StreamsGroupDescribeResponseGroup // the group after the last step
}

// TestStreamsGroups runs WordCount.java with group.protocol=streams (KIP-1071) on one node of Apache Kafka and two
// of Kalda. Each kind of coordinator has to load the group that the other has written.
func TestStreamsGroups(t *testing.T) { suite.Run(t, moveStreamsCoordinator) }

func moveStreamsCoordinator(e *suite.Env) error {
	libs, err := e.Jars("streams")
	if err != nil {
		return err
	}
	s := &streamsCluster{Cluster: cluster.New(e, "kalda")}
	s.apache, s.kalda, s.bootstrap = s.Nodes[0], s.Nodes[1], s.Nodes[2]
	s.apache.Kind = "apache"
	s.app = newPipeline(e, s.bootstrap)
	defer s.app.stopClients()
	if !e.Check("one Apache node and two Kalda nodes start", s.start) {
		return nil
	}
	startApp := func() error {
		s.app.startWordCount(libs, "group.protocol=streams", "replication.factor=3")
		return nil
	}
	ok := e.Check("Apache coordinates the new group", func() error { return s.step(s.apache, startApp) })
	for i, n := range []*launch.Kafka{s.kalda, s.apache} {
		ok = ok && e.Check("the coordinator moves to "+n.Kind+" and the members stay", func() error {
			return s.moveCleanly(n)
		})
		ok = ok && e.Check("an instance is killed while "+n.Kind+" coordinates", func() error {
			return s.step(n, func() error { s.app.clients[i].Kill(); return nil })
		})
		ok = ok && e.Check(n.Kind+" is killed and "+s.otherKind(n).Kind+" takes over", func() error {
			return s.step(s.otherKind(n), n.Kill)
		})
		ok = ok && e.Check(n.Kind+" restarts and coordinates again", func() error {
			return s.step(n, func() error { return s.rejoin(n) })
		})
	}
	if ok {
		e.Check("every count was written once", func() error {
			return s.app.runClientAndLog("counts", "counts", strconv.Itoa(s.rounds*linesPerRound))
		})
	}
	e.Check("Apache logged no error about loading the group", s.apacheLoadErrors)
	return nil
}

// start starts the nodes, creates the topics and the group's setting, and makes Apache the coordinator.
func (s *streamsCluster) start() error {
	err := launch.Each(s.Nodes, func(n *launch.Kafka) error {
		if err := cluster.ConfigureKRaft(n, s.StaticQuorum()+streamsGroupProperties); err != nil {
			return err
		}
		if err := n.Format(); err != nil {
			return err
		}
		return n.Launch()
	})
	if err != nil {
		return err
	}
	if err := s.Await(s.InSync); err != nil {
		return err
	}
	partitions := strconv.Itoa(wordCountPartitions)
	if err := s.app.createTopics("lines", partitions, "counts", partitions); err != nil {
		return err
	}
	if _, err := s.app.runTool("kafka-configs", "--alter", "--entity-type", "groups",
		"--entity-name", wordCountGroup, "--add-config", "streams.num.standby.replicas=1"); err != nil {
		return err
	}
	// The first search for a coordinator creates the offsets topic.
	if err := s.Await(func() error { _, err := s.coordinator(); return err }); err != nil {
		return err
	}
	return s.moveCoordinator(s.apache)
}

// step writes lines during an action. Then all lines must be counted, and the group must become stable with
// the given coordinator.
func (s *streamsCluster) step(coordinator *launch.Kafka, action func() error) error {
	if err := s.app.countDuring(s.rounds, action); err != nil {
		return fmt.Errorf("%w\n%s", err, s.Report())
	}
	s.rounds++
	return s.Await(func() (err error) {
		if err := s.coordinatorIs(coordinator); err != nil {
			return err
		}
		if s.stable, err = describeStreamsGroup(coordinator, wordCountGroup); err != nil {
			return err
		}
		return checkStableWithStandbys(&s.stable)
	})
}

// moveCleanly moves the coordinator between running nodes. The members must keep their ids and active tasks.
//
// A member that was dropped joins again under the same id, which only the group epoch shows. That may rise by
// one in any case, because Apache and Kalda hash the topics' metadata differently.
func (s *streamsCluster) moveCleanly(to *launch.Kafka) error {
	epoch, before := s.stable.Epoch, activeTasksByMember(&s.stable)
	if err := s.step(to, func() error { return s.moveCoordinator(to) }); err != nil {
		return err
	}
	if after := activeTasksByMember(&s.stable); !maps.Equal(before, after) {
		return fmt.Errorf("the members and their active tasks were %v, and are %v", before, after)
	}
	if s.stable.Epoch != epoch && s.stable.Epoch != epoch+1 {
		return fmt.Errorf("the group epoch went from %d to %d", epoch, s.stable.Epoch)
	}
	return nil
}

func activeTasksByMember(group *kmsg.StreamsGroupDescribeResponseGroup) map[string]string {
	byMember := map[string]string{}
	for _, m := range group.Members {
		tasks := tasksOf(m.Assignment.ActiveTasks)
		slices.Sort(tasks)
		byMember[m.MemberID] = strings.Join(tasks, ",")
	}
	return byMember
}

// taskName is the name that Kafka Streams gives a task.
func taskName(subtopology string, partition int32) string {
	return fmt.Sprint(subtopology, "_", partition)
}

func tasksOf(subtopologies []kmsg.TaskIDs) (names []string) {
	for _, sub := range subtopologies {
		for _, partition := range sub.Partitions {
			names = append(names, taskName(sub.SubtopologyID, partition))
		}
	}
	return names
}

func (s *streamsCluster) otherKind(n *launch.Kafka) *launch.Kafka {
	if n == s.apache {
		return s.kalda
	}
	return s.apache
}

// moveCoordinator makes a node the preferred leader of the group's partition, and waits until it is elected.
// The node of the other kind comes second, so that it takes over after a failure.
func (s *streamsCluster) moveCoordinator(to *launch.Kafka) error {
	var order kadm.AlterPartitionAssignmentsReq
	order.Assign(offsetsTopic, record.Coordinator(wordCountGroup, offsetsPartitions),
		[]int32{int32(to.ID), int32(s.otherKind(to).ID), int32(s.bootstrap.ID)})
	reassign := func(ctx context.Context, client *kgo.Client) error {
		results, err := kadm.NewClient(client).AlterPartitionAssignments(ctx, order)
		return errors.Join(err, results.Error())
	}
	if err := s.Await(func() error { return s.bootstrap.WithClient(reassign) }); err != nil {
		return err
	}
	return s.Await(func() error { return s.coordinatorIs(to) })
}

// rejoin starts a node that was killed, and waits until it leads its partitions again.
func (s *streamsCluster) rejoin(n *launch.Kafka) error {
	if err := n.Launch(); err != nil {
		return err
	}
	return s.Await(func() error { return errors.Join(s.InSync(), s.PreferredLeaders()) })
}

func (s *streamsCluster) coordinator() (id int, err error) {
	err = s.bootstrap.WithClient(func(ctx context.Context, client *kgo.Client) error {
		found := kadm.NewClient(client).FindGroupCoordinators(ctx, wordCountGroup)
		id = int(found[wordCountGroup].NodeID)
		return found.Error()
	})
	return id, err
}

func (s *streamsCluster) coordinatorIs(n *launch.Kafka) error {
	id, err := s.coordinator()
	if err == nil && id != n.ID {
		return fmt.Errorf("the coordinator is node %d, not node %d (%s)", id, n.ID, n.Kind)
	}
	return err
}

// describeStreamsGroup asks this very node, so it fails unless the node is the group's coordinator.
func describeStreamsGroup(n *launch.Kafka, id string) (group kmsg.StreamsGroupDescribeResponseGroup, err error) {
	req := kmsg.NewPtrStreamsGroupDescribeRequest()
	req.Groups = []string{id}
	err = n.WithClient(func(ctx context.Context, client *kgo.Client) error {
		resp, err := req.RequestWith(ctx, client.SeedBrokers()[0])
		if err != nil {
			return err
		}
		group = resp.Groups[0]
		return kerr.ErrorForCode(group.ErrorCode)
	})
	return group, err
}

// checkStableWithStandbys checks that every task is active once, and that each task of the stateful
// subtopology has one standby, in the other process.
func checkStableWithStandbys(group *kmsg.StreamsGroupDescribeResponseGroup) error {
	if group.State != "Stable" || len(group.Members) != wordCountMembers || group.Topology == nil {
		return fmt.Errorf("the group is %s with %d members", group.State, len(group.Members))
	}
	active, standby := map[string][]string{}, map[string][]string{} // the processes that hold each task
	for _, m := range group.Members {
		for _, t := range tasksOf(m.Assignment.ActiveTasks) {
			active[t] = append(active[t], m.ProcessID)
		}
		for _, t := range tasksOf(m.Assignment.StandbyTasks) {
			standby[t] = append(standby[t], m.ProcessID)
		}
	}
	if len(standby) != wordCountPartitions {
		return fmt.Errorf("%d tasks have a standby, want %d", len(standby), wordCountPartitions)
	}
	for _, sub := range group.Topology.Subtopologies {
		stateful := len(sub.StateChangelogTopics) > 0
		for partition := range int32(wordCountPartitions) {
			t := taskName(sub.SubtopologyID, partition)
			if len(active[t]) != 1 || stateful && (len(standby[t]) != 1 || standby[t][0] == active[t][0]) {
				return fmt.Errorf("task %v is active in %v and a standby in %v", t, active[t], standby[t])
			}
		}
	}
	return nil
}

// loadError matches what Apache logs about a record that it cannot decode or replay, and about a group that
// it cannot resume. Failed writes are left out: a change of leader causes them.
var loadError = regexp.MustCompile(`(?m)^.*((WARN|ERROR) +CoordinatorLoaderImpl|` +
	`ERROR +GroupMetadataManager|Failed to load metadata|Replaying record).*$`)

func (s *streamsCluster) apacheLoadErrors() error {
	log, err := os.ReadFile(s.apache.LogFile())
	if lines := loadError.FindAllString(string(log), 20); len(lines) > 0 {
		return errors.New(strings.Join(lines, "\n"))
	}
	return err
}
