package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/record"
)

// The suite streams-groups runs WordCount.java with group.protocol=streams (KIP-1071) on one node of Apache
// Kafka and two of Kalda. Each kind of coordinator has to load the group that the other has written.

const (
	wordCountGroup      = "wordcount"
	wordCountMembers    = 2 * wordCountInstances // one for each thread
	wordCountPartitions = 4
	offsetsTopic        = "__consumer_offsets"
	offsetsPartitions   = 3 // as in clusterProperties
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
	*cluster
	app           *pipeline
	apache, kalda *node // the two coordinators
	bootstrap     *node // never killed
	rounds        int   // of lines written so far

	stable kmsg.StreamsGroupDescribeResponseGroup // the group after the last step
}

func (e *env) streamsGroups(out io.Writer) error {
	libs, errLibs := e.jars("streams")
	_, errApache := e.apache()
	tool, errTool := e.goTool("exactly")
	ports, errPorts := freePorts(1)
	if err := errors.Join(errLibs, errApache, errTool, errPorts); err != nil {
		return err
	}
	s := &streamsCluster{cluster: e.newCluster("streams-groups", "kalda", "127.0.0", ports[0])}
	defer s.close()
	s.apache, s.kalda, s.bootstrap = s.nodes[0], s.nodes[1], s.nodes[2]
	s.apache.kind = "apache"
	c := &checks{out: out}
	noise := rand.New(rand.NewPCG(uint64(e.seed), 0))
	s.app = &pipeline{checks: c, e: e, n: s.bootstrap, tool: tool, noise: noise}
	defer s.app.rest()
	fmt.Fprintf(out, "-seed %d\n", e.seed)
	if !c.check("one Apache node and two Kalda nodes start", s.start) {
		return c.finish()
	}
	startApp := func() error {
		return s.app.startWordCount(libs, "streams-groups", "group.protocol=streams", "replication.factor=3")
	}
	ok := c.check("Apache coordinates the new group", func() error { return s.step(s.apache, startApp) })
	for i, n := range []*node{s.kalda, s.apache} {
		ok = ok && c.check("the coordinator moves to "+n.kind+" and the members stay", func() error {
			return s.moveCleanly(n)
		})
		ok = ok && c.check("an instance is killed while "+n.kind+" coordinates", func() error {
			return s.step(n, func() error { s.app.crew[i].kill(); return nil })
		})
		ok = ok && c.check(n.kind+" is killed and "+s.otherKind(n).kind+" takes over", func() error {
			return s.step(s.otherKind(n), n.kill)
		})
		ok = ok && c.check(n.kind+" restarts and coordinates again", func() error {
			return s.step(n, func() error { return s.rejoin(n) })
		})
	}
	if ok {
		c.check("every count came once", func() error {
			return s.app.show("counts", "counts", strconv.Itoa(s.rounds*linesARound))
		})
	}
	c.check("Apache logged no error about loading the group", s.apacheLoadErrors)
	return c.finish()
}

// start starts the nodes, creates the topics and the group's setting, and makes Apache the coordinator.
func (s *streamsCluster) start() error {
	err := each(s.nodes, func(n *node) error {
		if err := n.writeProperties(s.staticQuorum() + streamsGroupProperties); err != nil {
			return err
		}
		if err := n.format(clusterID); err != nil {
			return err
		}
		return n.launch()
	})
	if err != nil {
		return err
	}
	if err := s.await(s.inSync); err != nil {
		return err
	}
	partitions := strconv.Itoa(wordCountPartitions)
	if err := s.app.topics("lines", partitions, "counts", partitions); err != nil {
		return err
	}
	if _, err := s.app.kalda("kafka-configs", "--alter", "--entity-type", "groups",
		"--entity-name", wordCountGroup, "--add-config", "streams.num.standby.replicas=1"); err != nil {
		return err
	}
	// The first search for a coordinator creates the offsets topic.
	if err := s.await(func() error { _, err := s.coordinator(); return err }); err != nil {
		return err
	}
	return s.moveCoordinator(s.apache)
}

// step writes lines during an action. Then all lines must be counted, and the group must become stable with
// the given coordinator.
func (s *streamsCluster) step(coordinator *node, action func() error) error {
	if err := s.app.countDuring(s.rounds, action); err != nil {
		return fmt.Errorf("%w\n%s", err, s.report())
	}
	s.rounds++
	return s.await(func() (err error) {
		if err := s.coordinatorIs(coordinator); err != nil {
			return err
		}
		if s.stable, err = coordinator.describeStreamsGroup(wordCountGroup); err != nil {
			return err
		}
		return checkStableWithStandbys(&s.stable)
	})
}

// moveCleanly moves the coordinator between running nodes. The members must keep their ids and active tasks.
//
// A member that was dropped joins again under the same id, which only the group epoch shows. That may rise by
// one in any case, because Apache and Kalda hash the topics' metadata differently.
func (s *streamsCluster) moveCleanly(to *node) error {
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

func (s *streamsCluster) otherKind(n *node) *node {
	if n == s.apache {
		return s.kalda
	}
	return s.apache
}

// moveCoordinator makes a node the preferred leader of the group's partition, and waits until it is elected.
// The node of the other kind comes second, so that it takes over after a failure.
func (s *streamsCluster) moveCoordinator(to *node) error {
	var order kadm.AlterPartitionAssignmentsReq
	order.Assign(offsetsTopic, record.Coordinator(wordCountGroup, offsetsPartitions),
		[]int32{int32(to.id), int32(s.otherKind(to).id), int32(s.bootstrap.id)})
	reassign := func(ctx context.Context, client *kgo.Client) error {
		results, err := kadm.NewClient(client).AlterPartitionAssignments(ctx, order)
		return errors.Join(err, results.Error())
	}
	if err := s.await(func() error { return s.bootstrap.withClient(reassign) }); err != nil {
		return err
	}
	return s.await(func() error { return s.coordinatorIs(to) })
}

// rejoin starts a node that was killed, and waits until it leads its partitions again.
func (s *streamsCluster) rejoin(n *node) error {
	if err := n.launch(); err != nil {
		return err
	}
	return s.await(func() error { return errors.Join(s.inSync(), s.preferredLeaders()) })
}

func (s *streamsCluster) coordinator() (id int, err error) {
	err = s.bootstrap.withClient(func(ctx context.Context, client *kgo.Client) error {
		found := kadm.NewClient(client).FindGroupCoordinators(ctx, wordCountGroup)
		id = int(found[wordCountGroup].NodeID)
		return found.Error()
	})
	return id, err
}

func (s *streamsCluster) coordinatorIs(n *node) error {
	id, err := s.coordinator()
	if err == nil && id != n.id {
		return fmt.Errorf("the coordinator is node %d, not node %d (%s)", id, n.id, n.kind)
	}
	return err
}

// describeStreamsGroup asks this very node, so it fails unless the node is the group's coordinator.
func (n *node) describeStreamsGroup(id string) (group kmsg.StreamsGroupDescribeResponseGroup, err error) {
	req := kmsg.NewPtrStreamsGroupDescribeRequest()
	req.Groups = []string{id}
	err = n.withClient(func(ctx context.Context, client *kgo.Client) error {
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
	log, err := os.ReadFile(filepath.Join(s.apache.dir, "node.log"))
	if lines := loadError.FindAllString(string(log), reportedLines); len(lines) > 0 {
		return errors.New(strings.Join(lines, "\n"))
	}
	return err
}
