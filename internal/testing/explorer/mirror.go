package explorer

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

const (
	destinationID = "ZGVzdGluYXRpb24tb2YtYQ"
	// localWritesFrom separates the numbers of the destination's own writes from those of the source.
	localWritesFrom = 1_000_000
)

// mirrorRun joins the two runs of a schedule with a destination line. Each has its own network, faults and
// history, and one goroutine performs the steps of both. Only the tools reach both networks.
type mirrorRun struct {
	source, destination *run
	topics              []string             // the source's user topics, which are all mirrored
	firstIDs            map[string]meta.UUID // of those topics on the source
	replicas            int                  // of each copy
	copies              *copyHistory
	tools               map[string]*tool // the latest process on each of toolHosts
	switched            bool             // a switch step has ended the mirror
}

func onDestination(s Step) bool { return s.Text("side") == "destination" }

// splitSides returns the schedule of each cluster. The destination's has no Cluster if nothing is mirrored.
func splitSides(s Schedule) (source, destination Schedule) {
	source.Cluster = s.Cluster
	for _, line := range s.Setup {
		switch {
		case line[0] == "destination":
			destination.Cluster = line
		case onDestination(line):
			destination.Setup = append(destination.Setup, line)
		default:
			source.Setup = append(source.Setup, line)
		}
	}
	for _, line := range s.Steps {
		if onDestination(line) {
			destination.Steps = append(destination.Steps, line)
		} else {
			source.Steps = append(source.Steps, line)
		}
	}
	return source, destination
}

// addDestination starts a second cluster beside the source, and joins the two.
func addDestination(t *testing.T, source *run, s Schedule) {
	h := newHistory()
	h.numberedFrom, h.endRun, h.ended = localWritesFrom, source.history.endRun, source.history.ended
	config := clusterConfig(s.Cluster, h)
	config.ClusterID, config.OnWrongErrorCode = destinationID, h.reportMirrorErrorCode
	replicas := min(3, config.Combined+config.Brokers)
	config.Properties = append(config.Properties,
		fmt.Sprint("min.insync.replicas=", min(replicas, configuredMinISR(s.Cluster))))
	cluster := clustertest.New(t, config)
	cluster.Net.SetLatency(time.Millisecond)
	cluster.Logf("this is the destination")

	destination := newRun(source.ctx, t, s, cluster, h)
	m := &mirrorRun{
		source: source, destination: destination, topics: source.userTopics(), tools: map[string]*tool{},
		copies: newCopyHistory(source.history, h), firstIDs: map[string]meta.UUID{}, replicas: replicas,
	}
	destination.deferred = source.deferred
	source.mirror, destination.mirror = m, m
	destination.setUp()
	m.expectTopic(mirrorlog.Topic, "compact")
	for _, topic := range m.topics {
		policy, id := source.policy(topic), source.awaitLog(topic, false).topicID
		m.firstIDs[topic] = id
		if policy == "recreated" {
			policy, id = "", meta.UUID{} // The copy may be of any incarnation, and is never deleted.
		}
		m.copies.follow(topic, id)
		m.expectTopic(topic, policy)
	}
	watcher := destination.client("watcher")
	delete(destination.clients, watcher.name) // It never drains.
	watcher.enqueue(func() { m.watch(watcher) })
}

// expectTopic tells the destination's run about a topic that the tool creates, on any of the brokers.
func (m *mirrorRun) expectTopic(name, policy string) {
	r, list := m.destination, ""
	for _, n := range r.brokers()[:m.replicas] {
		list += fmt.Sprint(n.ID, ",")
	}
	if len(r.brokers()) > m.replicas {
		r.history.noteReassignment(name, m.replicas)
	}
	line := step("copy name=%s replicas=%s policy=%s", name, list, policy)
	r.topics.Store(new(append(slices.Clone(*r.topics.Load()), line)))
}

// isCopy reports whether the tool creates a topic.
func (r *run) isCopy(topic string) bool { return r.topicStep(topic)[0] == "copy" }

// sides returns the runs of the schedule, the destination's last.
func (r *run) sides() []*run {
	if r.mirror == nil {
		return []*run{r}
	}
	return []*run{r.mirror.source, r.mirror.destination}
}

// sideOf returns the run that a step is meant for.
func (r *run) sideOf(s Step) *run {
	if onDestination(s) {
		return r.mirrorFor(s).destination
	}
	return r
}

func (r *run) mirrorFor(s Step) *mirrorRun {
	if r.mirror == nil {
		r.t.Fatalf("%s: the schedule has no destination line", s)
	}
	return r.mirror
}

func onMirror(perform func(*mirrorRun, Step)) func(*run, Step) {
	return func(r *run, s Step) { perform(r.mirrorFor(s), s) }
}

// finish ends the mirror if no step has, and checks each cluster as an ordinary one. The source's checks
// write records, which the copiers that still run must not deliver.
func (m *mirrorRun) finish() {
	m.source.inStages(func() { m.switchOver(step("switch by=promote")) }, m.source.verify,
		m.destination.verify, m.checkCopies, m.killTools, m.source.conclude, m.destination.conclude)
}

// result adds the destination's findings to those of the source.
func (m *mirrorRun) result() Result {
	result, other := m.source.history.result(), m.destination.history.result()
	for path, count := range other.Reached {
		result.Reached[path] += count
	}
	if v := other.Violation; v != nil {
		result.Violation = newViolation(v.Kind, "destination: %s", v.Detail)
	}
	return result
}
