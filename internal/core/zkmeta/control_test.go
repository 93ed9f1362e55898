package zkmeta

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/record"
)

// TestControllerScenario prints the znode writes and the control requests that follow from each change.
func TestControllerScenario(t *testing.T) {
	p := &meta.Planner{Image: meta.Empty(), Rules: &meta.Rules{ZooKeeper: true}, Rand: rand.New(rand.NewPCG(1, 1))}
	store := &Store{Controller: 1, ControllerEpoch: 7, Topics: map[string]*StoredTopic{}}
	known := Announcement{Image: p.Image}
	apply := func(recs [][]byte) {
		var err error
		if p.Image, _, err = p.Image.Apply(p.Image.Offset+1, 0, 0, recs); err != nil {
			t.Fatal(err)
		}
	}
	datadriven.RunTest(t, "testdata/controller.txt", func(_ *testing.T, d *datadriven.TestData) string {
		var ids []meta.NodeID
		for _, arg := range d.CmdArgs {
			ids = append(ids, meta.NodeID(arg.Key[0]-'0'))
		}
		apply(planCommand(p, d.Cmd, ids))
		for topic := range p.Image.Topics() {
			apply(p.Reconcile(topic, nil))
		}
		var out strings.Builder
		printWrites(&out, store.Writes(p.Image, p.Image.Offset))
		printWrites(&out, store.FinalAssignments(known.Image.Offset))
		next := Announcement{p.Image, store.Deleting()}
		for b := range p.Image.Brokers() {
			printUpdate(&out, b.ID, PlanUpdate(b.ID, known, next, known.Image.Broker(b.ID) == nil))
		}
		if store.IsLeaving("t", 0) {
			printWrites(&out, store.FinalAssignments(p.Image.Offset))
		}
		for _, topic := range next.Deleting {
			fmt.Fprintln(&out, "log holders:", LogHolders(topic))
		}
		known = next
		return out.String()
	})
}

func planCommand(p *meta.Planner, command string, ids []meta.NodeID) (recs [][]byte) {
	switch command {
	case "register":
		for _, id := range ids {
			recs = append(recs, EncodeRecords([]record.Metadata{&record.RegisterBroker{BrokerID: id}})...)
		}
	case "expire":
		recs = EncodeRecords([]record.Metadata{&record.UnregisterBroker{BrokerID: ids[0]}})
	case "create":
		recs, _ = p.CreateTopics([]meta.NewTopic{
			{Name: "t", Partitions: -1, ReplicationFactor: -1, Assignments: []meta.Assignment{{Replicas: ids}}},
		})
	case "add-partition":
		recs, _ = p.CreatePartitions([]meta.MorePartitions{
			{Name: "t", Count: 2, Assigned: true, Assignments: [][]meta.NodeID{ids}},
		})
	case "reassign":
		recs, _ = p.Reassign(&meta.Reassignment{Topic: "t", Replicas: ids})
	case "alter-isr":
		topic := p.Image.Topic("t")
		part := topic.Partitions[0]
		recs, _ = p.AlterPartition(part.Leader, &meta.ISRChange{
			Topic: topic.ID, LeaderEpoch: part.LeaderEpoch, PartitionEpoch: part.PartitionEpoch,
			ISR: ids, Epochs: make([]int64, len(ids)),
		})
	case "shutdown":
		recs, _ = p.ControlledShutdown(ids[0], -1)
	case "producer-ids":
		recs, _, _ = p.AllocateProducerIDs(ids[0], 0)
	case "delete":
		recs, _ = p.DeleteTopics([]meta.TopicRef{{Name: "t"}})
	}
	return recs
}

func printWrites(out *strings.Builder, writes []Write) {
	for _, w := range writes {
		if w.Joined {
			out.WriteString("+ ")
		}
		kind := [...]string{Create: "create", Set: fmt.Sprint("set@", w.Version), Ensure: "ensure", Put: "put"}
		fmt.Fprintln(out, strings.TrimSpace(kind[w.Kind]+" "+w.Path+" "+string(w.Data)))
	}
}

func printUpdate(out *strings.Builder, broker meta.NodeID, u *Update) {
	var parts []string
	if u.BrokersChanged {
		parts = append(parts, fmt.Sprintf("brokers(first=%v)", u.MetadataFirst))
	}
	for _, r := range u.Roles {
		parts = append(parts, fmt.Sprintf("role(%d leader=%d new=%v)", r.Index, r.State().Leader, r.IsNew))
	}
	for _, m := range u.Metadata {
		parts = append(parts, fmt.Sprintf("metadata(%d deleted=%v)", m.Index, m.Deleted))
	}
	for _, s := range u.Stops {
		parts = append(parts, fmt.Sprintf("stop(%d epoch=%d delete=%v)", s.Index, s.LeaderEpoch, s.Delete))
	}
	if parts != nil {
		fmt.Fprintf(out, "to %d: %s\n", broker, strings.Join(parts, " "))
	}
}
