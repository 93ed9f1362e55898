package replica_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/core/replica"
)

type searchMode string

const (
	withELR       searchMode = "ELR"
	withoutELR    searchMode = "no ELR"
	withZooKeeper searchMode = "ZooKeeper"
	// apacheWithoutELR has a controller that takes no note of an unclean shutdown.
	apacheWithoutELR searchMode = "no ELR, Apache's controller"
	// apacheZooKeeper has a controller that misses restarts, as Apache's does during its own failover.
	apacheZooKeeper searchMode = "ZooKeeper, Apache's controller"
)

func (m searchMode) zooKeeper() bool { return m == withZooKeeper || m == apacheZooKeeper }

type search struct {
	mode            searchMode
	minISR          int
	records, epochs int
	operator        bool // min.insync.replicas changes, and replicas hand over by reporting a lost directory
	// synced, if set, adds power losses of nodes that sync every record, and is the doubt that they leave.
	synced replica.Doubt

	notesAbsences bool // Leaders note the replicas that are down.

	unclean          bool // An operator may ask for one unclean election.
	protectInherited bool // The guarantee covers the records of world.inherited too, which does not hold.

	preferLaterEpoch, forgetDoubt, ignoreBound, ignoreReturn bool // faults that the search must find

	controller *controller
	seen       map[world]struct{}
	queue      []world
	parents    []int32 // by position in queue
	current    int32
	conflicts  int // steps that wait for an operator
	violation  string
}

// run searches breadth first, and returns the shortest history that breaks a guarantee, or "".
func (s *search) run() string {
	s.controller, s.seen, s.current = newController(s.mode, s.minISR), map[world]struct{}{}, -1
	s.visit(world{leading: true})
	for s.current = 0; int(s.current) < len(s.queue) && s.violation == ""; s.current++ {
		s.expand(s.queue[s.current])
	}
	return s.violation
}

func (s *search) visit(w world) {
	if int(w.epoch) == s.epochs { // The start of this epoch has been checked.
		return
	}
	if _, seen := s.seen[w]; !seen {
		s.seen[w] = struct{}{}
		s.queue, s.parents = append(s.queue, w), append(s.parents, s.current)
	}
}

func (s *search) fail(problem string) {
	history := []string{problem}
	for i := s.current; i >= 0; i = s.parents[i] {
		w := s.queue[i]
		history = append(history, fmt.Sprintf("%v; leading %t; {log doubt starting} %v; committed %v",
			s.controller.states[w.metadata], w.leading, w.nodes, w.committed))
	}
	slices.Reverse(history)
	s.violation = strings.Join(history, "\n")
}

func TestSearch_FindsPlantedFaults(t *testing.T) {
	for name, s := range map[string]search{
		"later epoch preferred": {mode: withELR, minISR: 2, records: 2, epochs: 3, preferLaterEpoch: true},
		"doubt forgotten":       {mode: withZooKeeper, minISR: 2, records: 1, epochs: 1, forgetDoubt: true},
	} {
		t.Run(name, func(t *testing.T) {
			history := s.run()
			if !strings.Contains(history, "committed records") && !strings.Contains(history, "committed ones") {
				t.Fatalf("%d states, and the search returned %q", len(s.queue), history)
			}
			t.Logf("%d states\n%s", len(s.queue), history)
		})
	}
}
