package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/peer/request"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kclient"
)

// A move cannot advance while its partition has no leader that serves. Apache's output does not show that, so
// the tool warns on stderr. A failed check changes neither the output nor the exit code.

const (
	// waitCheckTimeout bounds one search for waiting moves.
	waitCheckTimeout = 3 * time.Second
	// A new move is checked this many times, because it may have caused an election.
	electionChecks, electionCheckPause = 10, 300 * time.Millisecond
)

// waitingMoves lists the moves that wait for a broker which is down.
type waitingMoves struct {
	offline []ident.TopicPartition // They have no leader.
	// notServing have leaders that refuse clients, as they do while they wait for other replicas.
	notServing []ident.TopicPartition
}

func (w waitingMoves) any() bool { return len(w.offline)+len(w.notServing) > 0 }

// checkMoves warns of the moves that wait.
func (r *reassignRun) checkMoves(ctx context.Context, moves reassignments) {
	r.warnOf(r.findWaiting(ctx, moves))
}

// checkNewMoves is checkMoves for the time right after --execute.
func (r *reassignRun) checkNewMoves(ctx context.Context) {
	moves, err := r.activeReassignments(ctx)
	if err != nil {
		return
	}
	waiting := r.findWaiting(ctx, moves)
	for n := 1; n < electionChecks && waiting.any() && clock.Sleep(ctx.Done(), electionCheckPause); n++ {
		waiting = r.findWaiting(ctx, moves)
	}
	r.warnOf(waiting)
}

func (r *reassignRun) findWaiting(ctx context.Context, moves reassignments) (w waitingMoves) {
	if len(moves) == 0 || r.toControllers { // Controllers do not describe topics.
		return w
	}
	ctx, cancel := context.WithTimeout(ctx, waitCheckTimeout)
	defer cancel()
	var topics []string
	for _, p := range sortedPartitions(moves) {
		topics = append(topics, p.Topic)
	}
	resp, err := request.Metadata(slices.Compact(topics)...).RequestWith(ctx, r.Client)
	if err != nil {
		return w
	}
	isDown := func(id int32) bool {
		hasID := func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == id }
		return !slices.ContainsFunc(resp.Brokers, hasID)
	}
	for _, t := range resp.Topics {
		for _, state := range t.Partitions {
			p := ident.TopicPartition{Topic: nullable.ValueOr(t.Topic, ""), Partition: state.Partition}
			_, isMoving := moves[p]
			mayWait := len(state.ISR) == 1 && slices.ContainsFunc(state.Replicas, isDown)
			switch {
			case !isMoving:
			case state.Leader < 0:
				w.offline = append(w.offline, p)
			case mayWait && r.refusesClients(ctx, state.Leader, p):
				w.notServing = append(w.notServing, p)
			}
		}
	}
	return w
}

func (r *reassignRun) refusesClients(ctx context.Context, leader int32, p ident.TopicPartition) bool {
	replica := request.Leader(kclient.Broker{Client: r.Client, ID: leader}, p.Topic, p.Partition)
	_, err := replica.Offset(ctx, request.Latest)
	return errors.Is(err, kerr.NotLeaderOrFollower)
}

func (r *reassignRun) warnOf(w waitingMoves) {
	warn := func(list []ident.TopicPartition, state, otherwise string) {
		if len(list) == 0 {
			return
		}
		slices.SortFunc(list, ident.TopicPartition.Compare)
		fmt.Fprintf(r.Err, "Warning: the reassignment waits, because these partitions have %s: %s\n", state,
			cli.Join(list, ","))
		fmt.Fprintln(r.Err, "If that lasts, start the brokers that have their records. If those are gone for good, continue with the running replicas, which can lose records. For each partition, run:")
		fmt.Fprintf(r.Err, "  kalda leader-election --election-type unclean --topic %s --partition %d\n%s",
			list[0].Topic, list[0].Partition, otherwise)
	}
	warn(w.offline, "no leader", "")
	warn(w.notServing, "a leader that does not serve yet",
		"If it still waits, as in ZooKeeper mode, set unclean.leader.election.enable=true on the topic until it serves.\n")
}
