//go:build processes

package mirror

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/test/cluster"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// move is the state of one test.
type move struct {
	*suite.Env
	source, destination *side
	topics              []string // that exist on the source
	tool                *launch.Process
	random              *rand.Rand

	load     load
	stopLoad func() error

	withStreams   bool
	javaEnv       []string
	python        string
	before, after *applications // on the source, and on the destination
	offsetInGap   int64         // where the groups are in sparse
}

// loadedTopics are written to all the time.
var loadedTopics = []string{orders, trimmed, table, lines}

func TestMirror(t *testing.T) {
	t.Run("4.4", func(t *testing.T) { testMove(t, (*side).startApache44) })
	t.Run("2.8", func(t *testing.T) { testMove(t, (*side).startApache28) })
}

func testMove(t *testing.T, startSource func(*side) error) {
	e, sourceSize := suite.New(t), cluster.Size
	if testing.Short() {
		sourceSize = 1
	}
	t.Log("seed", suite.Seed())
	m := &move{
		Env: e, tool: e.NewProcess("mirror"), random: rand.New(rand.NewPCG(uint64(suite.Seed()), 0)),
		source:      newSide(e, "source", launch.Apache, sourceSize),
		destination: newSide(e, "destination", launch.Kalda, cluster.Size),
		withStreams: !testing.Short(),
	}
	var errJava, errPython error
	m.javaEnv, errJava = e.CompileJava("streams", "java/WordCount.java", "java/Resume.java")
	m.python, errPython = e.Python()
	suite.Must(t, errJava, errPython)
	step := func(name string, body func() error) {
		if !e.Check(name, body) {
			t.FailNow()
		}
	}
	step("the source starts", func() error { return startSource(m.source) })
	step("it has aborted and deleted records", m.fillSource)
	step("it has compacted a topic", m.compactSparse)
	step("the applications run on it", m.startOnSource)
	step("the destination starts", m.destination.startKalda)
	step("the first copy is killed and resumed", m.interruptFirstCopy)
	step("a new topic is copied, and gets another partition", m.addTopic)
	for range suite.Rounds(2, 1) {
		step("the copy survives a kill in the destination", func() error { return m.killBroker(m.destination) })
		if sourceSize > 1 {
			step("and one in the source", func() error { return m.killBroker(m.source) })
		}
		step("and kills of the tool, with records deleted meanwhile", m.killTool)
	}
	step("the applications stop with records left to read", m.stopOnSource)
	step("the groups get a position within a gap", m.commitInGap)
	step("the copy is promoted", m.promote)
	step("both sides have the same bounds and settings", m.compareOutlines)
	step("every offset holds the same record in both isolation levels", m.compareRecords)
	step("the source is switched off", func() error { return launch.Each(m.source.Nodes, (*launch.Kafka).Kill) })
	step("the producers continue and have lost nothing", m.startOnDestination)
	step("the groups skip and repeat nothing, also across gaps", m.checkGroups)
	if m.withStreams {
		step("Streams counts each word once", m.checkStreams)
	}
}

func (m *move) fillSource() error {
	s := m.source
	const compact, eagerly = "cleanup.policy=compact", "min.cleanable.dirty.ratio=0"
	m.topics = []string{orders, trimmed, table, sparse, lines, counts}
	err := errors.Join(
		s.createTopic(orders, partitions, "retention.ms=864000000"),
		s.createTopic(trimmed, 1, "message.timestamp.type=LogAppendTime"),
		s.createTopic(table, 1, compact, eagerly, "segment.ms=10000"),
		s.createTopic(sparse, 1, compact, eagerly, "segment.ms=1000"),
		s.createTopic(lines, 2),
		s.createTopic(counts, 1))
	if err != nil {
		return err
	}
	if err := m.load.write(s, 6, orders, trimmed, table, sparse, lines); err != nil {
		return err
	}
	return m.deleteRecords(47) // within a batch
}

func (m *move) deleteRecords(before int64) error {
	var offsets kadm.Offsets
	offsets.AddOffset(trimmed, 0, before, -1)
	return m.source.await(func() error {
		deleted, err := m.source.admin.DeleteRecords(m.Ctx, offsets)
		return errors.Join(err, deleted.Error())
	})
}

// compactSparse waits until every replica has compacted all that it can, and then ends compaction.
func (m *move) compactSparse() error {
	s := m.source
	client, err := s.newClient()
	if err != nil {
		return err
	}
	defer client.Close()
	last := kgo.KeyStringRecord("last", "starts-a-segment")
	last.Topic, last.Timestamp = sparse, time.Now().Add(time.Minute)
	if err := client.ProduceSync(m.Ctx, last).FirstErr(); err != nil {
		return err
	}
	change := []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("delete")}}
	return s.await(func() error {
		for _, n := range s.Nodes {
			if compacted, _ := n.CleanerOffset(sparse); compacted < last.Offset {
				return fmt.Errorf("%s has compacted up to %d of %d", n.Name, compacted, last.Offset)
			}
		}
		altered, err := s.admin.AlterTopicConfigs(m.Ctx, change, sparse)
		if err != nil {
			return err
		}
		return altered[0].Err
	})
}

func (m *move) startOnSource() (err error) {
	if m.before, err = m.startApplications(m.source, []string{orders}); err != nil {
		return err
	}
	if m.withStreams {
		m.topics = append(m.topics, repartition, changelog)
		_, err = m.source.awaitCounts()
	}
	m.stopLoad = m.load.start(m.source, loadedTopics...)
	return err
}

func (m *move) command(args ...string) []string {
	return slices.Concat([]string{m.Kalda, "mirror"}, args, m.source.toolFlags, m.destination.toolFlags,
		[]string{"--topics", ".*"})
}

// awaitCopy waits until the destination has all that the source has now.
func (m *move) awaitCopy() error {
	_, ends, err := m.source.bounds(m.topics...)
	if err != nil {
		return err
	}
	return m.awaitEnds(ends.Offsets())
}

func (m *move) awaitEnds(want kadm.Offsets) error {
	return launch.Poll(m.Ctx, launch.WaitLimit, 200*time.Millisecond, func() error {
		ends, err := m.destination.admin.ListEndOffsets(m.Ctx, want.TopicsSet().Topics()...)
		want.Each(func(o kadm.Offset) {
			if end, ok := ends.Lookup(o.Topic, o.Partition); !ok || end.Offset < o.At {
				err = errors.Join(err, fmt.Errorf("%s-%d is copied up to %d of %d", o.Topic, o.Partition, end.Offset, o.At))
			}
		})
		return err
	}, m.tool)
}

func (m *move) interruptFirstCopy() error {
	var first kadm.Offsets
	first.AddOffset(orders, 0, 1, -1)
	return inOrder(
		func() error { return m.tool.Spawn(nil, m.command("--throttle", "100000")...) },
		func() error { return m.awaitEnds(first) },
		m.tool.Kill, m.startTool, m.awaitCopy)
}

func (m *move) startTool() error { return m.tool.Spawn(nil, m.command()...) }

func (m *move) awaitProgress() error { return m.load.awaitProgress(m.source) }

// inOrder takes steps until one fails.
func inOrder(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (m *move) addTopic() error {
	m.topics = append(m.topics, late)
	grow := func() error {
		grown, err := m.source.admin.UpdatePartitions(m.Ctx, 2, late)
		if errors.Is(grown.Error(), kerr.InvalidPartitions) { // An earlier try timed out.
			return nil
		}
		return errors.Join(err, grown.Error())
	}
	return inOrder(
		func() error { return m.source.createTopic(late, 1) },
		m.awaitCopy,
		func() error { return m.source.await(grow) })
}

// killBroker checks that the copy goes on without a broker, and after its return.
func (m *move) killBroker(s *side) error {
	victim, err := s.killLeader(m.random)
	if err != nil {
		return err
	}
	restart := func() error { return s.restart(victim) }
	return inOrder(m.awaitProgress, m.awaitCopy, restart, m.awaitProgress, m.awaitCopy)
}

// killTool kills it once at work, and once soon after its start. Meanwhile the source deletes records that
// were copied after the last checkpoint, and Streams purges some that were never copied.
func (m *move) killTool() error {
	_, copied, err := m.destination.bounds(trimmed)
	if err != nil {
		return err
	}
	trim := func() error { return m.deleteRecords(copied[trimmed][0].Offset - 5) }
	pause := func() error {
		time.Sleep(time.Duration(m.random.Int64N(int64(time.Second))))
		return nil
	}
	fallBehind := m.awaitProgress
	if m.withStreams {
		fallBehind = m.awaitPurge
	}
	return inOrder(m.tool.Kill, trim, fallBehind, m.startTool, pause, m.tool.Kill, m.startTool, m.awaitCopy)
}

// awaitPurge waits until Streams has deleted records of its repartition topic that the copy lacks.
func (m *move) awaitPurge() error {
	_, copied, err := m.destination.bounds(repartition)
	if err != nil {
		return err
	}
	return m.source.await(func() error {
		starts, _, err := m.source.bounds(repartition)
		if start := starts[repartition][0].Offset; start <= copied[repartition][0].Offset {
			return errors.Join(fmt.Errorf("%s-0 still starts at %d", repartition, start), err)
		}
		return nil
	})
}

// stopOnSource stops the applications in the middle of the load, once they have recovered from the kills.
func (m *move) stopOnSource() error {
	data, err := m.source.readData(orders)
	if err != nil {
		return err
	}
	return inOrder(
		func() error { return m.before.awaitConsumers(data) },
		m.before.stop, m.stopLoad,
		func() error { return m.load.write(m.source, 2, append(loadedTopics, late)...) })
}

// commitInGap puts the groups where one would be that had stopped before the compaction.
func (m *move) commitInGap() error {
	fillers, err := gapFillers(m.destination.Nodes[0])
	if len(fillers) < 3 {
		return errors.Join(fmt.Errorf("the copy of %s has only %d gaps", sparse, len(fillers)), err)
	}
	m.offsetInGap = int64(fillers[1].BaseOffset()) + 1
	var offsets kadm.Offsets
	offsets.AddOffset(sparse, 0, m.offsetInGap, -1)
	return launch.Each(groups, func(group string) error {
		return m.source.await(func() error { return m.source.admin.CommitAllOffsets(m.Ctx, group, offsets) })
	})
}

// promote leaves the mirror running until the promotion has ended.
func (m *move) promote() error {
	if err := m.tool.Crashed(); err != nil {
		return err
	}
	m.tool.ExitExpected = true
	out, err := m.Output(m.Work, nil, m.command("promote", "--timeout", "240")...)
	if err != nil {
		return err
	}
	fmt.Fprint(m.Out, out)
	return nil
}

func (m *move) startOnDestination() (err error) {
	// Each fetch returns one batch, so some return only an empty one.
	m.after, err = m.startApplications(m.destination, []string{orders, sparse, trimmed},
		"max.partition.fetch.bytes=1")
	if err != nil {
		return err
	}
	if err := m.load.write(m.destination, 3, loadedTopics...); err != nil {
		return err
	}
	data, err := m.destination.readData(orders)
	if err != nil {
		return err
	}
	copies := map[string]int{}
	for _, log := range data {
		for _, r := range log {
			copies[string(r.Value)]++
		}
	}
	for _, value := range m.load.committedValues() {
		if copies[value] != 1 {
			return fmt.Errorf("the committed record %s is there %d times", value, copies[value])
		}
	}
	return nil
}
