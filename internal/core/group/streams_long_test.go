//go:build long

package group

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/streams"
	"github.com/kalda/kalda/internal/format/kerr"
)

func TestStreamsGroupUnderRandomEvents(t *testing.T) {
	for seed := range uint64(600) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			a, r := newRandomStreamsApp(t, seed), rand.New(rand.NewPCG(seed, 0))
			threads := mixedThreads()
			for range 200 {
				a.randomStep(r, threads[r.IntN(len(threads))])
				a.checkExclusive(threads)
			}
			a.setTopics(map[string]int32{"in": 5, "log": 5}, 1)
			for range 6 { // Members that stopped without leaving expire.
				a.now = a.now.Add(10 * time.Second)
				a.settle(threads...)
			}
			a.checkExclusive(threads)
			running := 0
			for _, th := range threads {
				running += len(th.owned)
			}
			if d := a.describe(); d.State != "Stable" || len(d.Members) != len(threads) || running != 10 {
				t.Fatalf("%d replicas run in %+v", running, d)
			}
		})
	}
}

// A commit with the epoch that a thread knows is accepted for every active task that it runs, and a commit
// with the epoch in which it ran a task is refused while another member runs that task.
func TestStreamsCommitsUnderRandomEvents(t *testing.T) {
	type ownership struct {
		member           string
		epoch, partition int32
	}
	for seed := range uint64(100) {
		a, r := newRandomStreamsApp(t, seed), rand.New(rand.NewPCG(seed, 1))
		threads := mixedThreads()
		past := map[ownership]bool{}
		code := func(o ownership) kerr.Code {
			return a.core.checkTxnCommit(a.core.group("g"), &TxnCommit{
				Group: "g", Member: o.member, Generation: o.epoch, SupportsMemberEpochs: true,
				Offsets: []CommitOffset{{Topic: "in", Partition: o.partition}},
			})
		}
		for step := range 200 {
			a.randomStep(r, threads[r.IntN(len(threads))])
			if before := a.recordedState(); r.IntN(20) == 0 {
				full := a.log
				if a.load(a.logCompactedDuringLoad(r.IntN(len(full) + 1))); a.recordedState() != before {
					t.Fatalf("seed %d, before the load:\n%safter it:\n%s", seed, before, a.recordedState())
				}
				a.log = full
			}
			a.checkExclusive(threads)
			for _, th := range threads {
				if g := a.core.group("g"); g == nil || g.streams.member(th.id) == nil {
					continue
				}
				for _, task := range th.owned {
					if task.Role != streams.Active {
						continue
					}
					now := ownership{th.id, th.epoch, task.Partition}
					if past[now] = true; code(now) != kerr.None {
						t.Fatalf("seed %d, step %d: %+v got %v", seed, step, now, code(now))
					}
					for o := range past {
						if o.partition == now.partition && o.member != now.member && code(o) == kerr.None {
							t.Fatalf("seed %d, step %d: %+v may commit beside %+v", seed, step, o, now)
						}
					}
				}
			}
		}
	}
}

// mixedThreads returns two threads of one process, a static member, and a thread of a third process.
func mixedThreads() []*streamThread {
	return []*streamThread{
		{id: "a1", process: "a"},
		{id: "a2", process: "a"},
		{id: "b", process: "b", instance: new("b")},
		{id: "c", process: "c"},
	}
}

// newRandomStreamsApp returns an application for randomStep. With an odd seed, every assignment is a job.
func newRandomStreamsApp(t *testing.T, seed uint64) *streamsApp {
	a := newStreamsApp(t)
	a.onlyJobs = seed%2 == 1
	a.load(nil)
	return a
}
