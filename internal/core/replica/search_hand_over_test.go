package replica_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/record"
)

// This search visits every order of writes, fetches, requests, answers and metadata around a hand-over by
// node 0. Each request can arrive at any later time, any number of times, at a controller that knows
// successors or at one that ignores them. An answer can be delayed or lost, and node 0 can be elected anew.
// Both followers always count as witnesses, so safety does not rest on that evidence.

type handOverWorld struct {
	image    *meta.Image
	leader   *replica.Leader
	now      time.Time
	ends     [3]batch.Offset
	hw       batch.Offset
	acked    batch.Offset // the oracle: the end of all acknowledged records
	requests []*replica.ISRChange
	answer   *replica.ISRResult // on its way, for the last request
	history  string
}

func (w *handOverWorld) state() *meta.Partition { return w.image.Topic("t").Partitions[0] }

func (w *handOverWorld) view() *replica.View {
	return &replica.View{
		Now: w.now, LogEnd: w.ends[0], HighWatermark: w.hw, MinISR: 2, MaxLag: time.Minute, Brokers: w.image,
		Witnesses: func() ([]meta.NodeID, bool) { return nodeIDs[1:], true },
	}
}

func (w *handOverWorld) key() string {
	p := w.state()
	key := fmt.Sprint(p.Leader, p.ISR, p.LeaderEpoch, p.PartitionEpoch, w.leader.Fingerprint(), w.leader.State().ISR,
		w.ends, w.hw, w.acked, w.answer)
	for _, c := range w.requests {
		key += fmt.Sprint(c.LeaderEpoch, c.PartitionEpoch, c.ISR, c.Successors)
	}
	return key
}

type handOverSearch struct {
	records  batch.Offset
	requests int

	ignoreEpochs, ignoreRefusal bool // faults that the search must find

	controller *controller
	seen       map[string]bool
	queue      []handOverWorld
	handOvers  int
}

// run returns the shortest history after which a successor lacks an acknowledged record, or "".
func (s *handOverSearch) run(mode searchMode) string {
	s.controller, s.seen = newController(mode, 2), map[string]bool{}
	first := s.controller.states[0]
	s.queue = []handOverWorld{{image: first.image, leader: replica.NewLeader(began, first.state, 0), now: began}}
	for ; len(s.queue) > 0; s.queue = s.queue[1:] {
		w := s.queue[0]
		if successor := w.state().Leader; successor != 0 {
			s.handOvers++
			if w.ends[successor] < w.acked {
				return w.history
			}
		}
		s.expandLeader(w)
		s.expandController(w)
	}
	return ""
}

// step visits the world after an action, upon which the leader decides as its partition would.
func (s *handOverSearch) step(w handOverWorld, name string, action func(*handOverWorld)) {
	w.leader, w.now = w.leader.Clone(), w.now.Add(time.Hour)
	action(&w)
	w.hw = w.leader.HighWatermark(w.view())
	w.acked = max(w.acked, w.hw)
	if key := w.key(); !s.seen[key] && len(w.requests) <= s.requests {
		s.seen[key] = true
		w.history += fmt.Sprintln(name, key)
		s.queue = append(s.queue, w)
	}
}

func (w *handOverWorld) planISR() {
	if c := w.leader.PlanISR(w.view()); c != nil {
		w.requests, w.answer = append(slices.Clone(w.requests), c), nil
	}
}

func (s *handOverSearch) expandLeader(w handOverWorld) {
	if w.ends[0] < s.records {
		s.step(w, "append", func(w *handOverWorld) { w.ends[0]++ })
	}
	s.step(w, "acks=1", func(w *handOverWorld) {
		if w.leader.AcknowledgeEarly(w.ends[0]) || s.ignoreRefusal {
			w.acked = w.ends[0]
		}
	})
	for _, id := range nodeIDs[1:] {
		s.step(w, "fetch", func(w *handOverWorld) {
			w.ends[id] = w.ends[0]
			w.leader.OnFetch(w.view(),
				replica.FollowerFetch{Replica: id, BrokerEpoch: replica.NoBrokerEpoch, LogEnd: w.ends[id]})
			w.planISR()
		})
	}
	s.step(w, "check", func(w *handOverWorld) { w.planISR() })
	if w.answer != nil {
		s.step(w, "answer", func(w *handOverWorld) {
			w.leader.OnISRResult(w.now, w.requests[len(w.requests)-1], *w.answer)
			w.answer = nil
		})
	}
	s.step(w, "metadata", func(w *handOverWorld) {
		switch previous := w.leader; {
		case w.state().Leader != 0: // It stops leading, and acknowledges nothing more.
		case w.state().LeaderEpoch == previous.State().LeaderEpoch:
			w.leader.Update(w.now, w.state())
		default:
			w.leader = replica.NewLeader(w.now, w.state(), w.ends[0])
			w.leader.KeepAcknowledgments(previous)
		}
	})
}

func (s *handOverSearch) expandController(w handOverWorld) {
	if w.state().LeaderEpoch == 0 {
		s.step(w, "new epoch", func(w *handOverWorld) {
			r := record.NewPartitionChange()
			r.TopicID, r.Leader = searchTopic, 0
			w.image = applyRecords(w.image, r)
		})
	}
	for _, c := range w.requests {
		s.step(w, "request", func(w *handOverWorld) { s.deliver(w, c, c.Successors) })
		if len(c.Successors) > 0 {
			s.step(w, "request to an older controller", func(w *handOverWorld) { s.deliver(w, c, nil) })
		}
	}
}

func (s *handOverSearch) deliver(w *handOverWorld, c *replica.ISRChange, successors []meta.NodeID) {
	in := &meta.ISRChange{
		Topic: searchTopic, LeaderEpoch: c.LeaderEpoch, PartitionEpoch: c.PartitionEpoch, ISR: c.ISR,
		Epochs: c.BrokerEpochs, Successors: successors,
	}
	if s.ignoreEpochs && len(successors) > 0 {
		in.LeaderEpoch, in.PartitionEpoch = w.state().LeaderEpoch, w.state().PartitionEpoch
	}
	records, result := s.controller.planner(w.image).AlterPartition(0, in)
	w.image = applyPlan(w.image, records)
	if c != w.requests[len(w.requests)-1] {
		return
	}
	w.answer = &replica.ISRResult{Code: result.Code}
	if p := result.Partition; p != nil {
		w.answer.LeaderEpoch, w.answer.PartitionEpoch, w.answer.ISR = p.LeaderEpoch, p.PartitionEpoch, p.ISR
	}
}

func TestSearch_FindsFaultsInAHandOver(t *testing.T) {
	for _, s := range []handOverSearch{{ignoreEpochs: true}, {ignoreRefusal: true}} {
		s.records, s.requests = 1, 1
		if s.run(withELR) == "" {
			t.Errorf("no loss with ignoreEpochs=%t, ignoreRefusal=%t", s.ignoreEpochs, s.ignoreRefusal)
		}
	}
}
