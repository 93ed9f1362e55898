//go:build processes

package zab

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
)

var (
	rounds = flag.Int("rounds", 200, "rounds of faults for each size of ensemble")
	seed   = flag.Uint64("seed", rand.Uint64(), "chooses the faults")
)

// faults hit the victims, who may be any number of the servers.
var faults = []struct {
	name   string
	inject func(n *network, victims, others ensemble)
}{
	{"kill", func(_ *network, victims, _ ensemble) { victims.kill() }},
	{"pause", func(_ *network, victims, _ ensemble) { victims.signal(syscall.SIGSTOP) }},
	{"partition", func(n *network, victims, others ensemble) {
		n.block(victims, others)
		n.block(others, victims)
	}},
	{"block outbound", func(n *network, victims, others ensemble) { n.block(victims, others) }},
	{"block inbound", func(n *network, victims, others ensemble) { n.block(others, victims) }},
	{"kill with unsent proposals", func(n *network, victims, others ensemble) {
		n.block(victims, others)
		time.Sleep(50 * time.Millisecond)
		slices.Concat(victims, others).kill()
		for _, s := range others {
			s.start()
		}
	}},
}

func (e ensemble) signal(sig syscall.Signal) {
	for _, s := range e {
		if s.cmd != nil {
			s.signal(sig)
		}
	}
}

func TestLinearizable(t *testing.T) {
	t.Logf("-seed %d", *seed)
	for _, size := range []int{3, 5} {
		t.Run(fmt.Sprint(size, "_servers"), func(t *testing.T) {
			t.Parallel()
			e := newEnsemble(t, slices.Repeat([]kind{kalda}, size)...)
			n := newNetwork(t, e, "tickTime=100", "initLimit=20", "syncLimit=4", "snapCount=2000",
				"commitLogCount=100", "preAllocSize=1024", "autopurge.purgeInterval=1")
			random := rand.New(rand.NewPCG(*seed, uint64(size)))
			count := map[outcome]int{}
			for round := 0; round < *rounds && !t.Failed(); round++ {
				for _, op := range runRound(t, e, n, random, round) {
					count[op.outcome]++
				}
			}
			e.checkDigests()
			t.Logf("%d reads; %d writes acknowledged, %d rejected, %d unanswered; last zxid %s",
				count[read], count[written], count[rejected], count[unknown], field(e[0].word("srvr"), "Zxid:"))
			if count[unknown] == 0 {
				t.Error("no fault interrupted a write")
			}
		})
	}
}

// runRound injects one or two overlapping faults into a workload, heals the ensemble, and checks the history.
func runRound(t *testing.T, e ensemble, n *network, random *rand.Rand, round int) []operation {
	var injected []string
	defer func() {
		if t.Failed() {
			t.Logf("round %d: %q", round, injected)
		}
	}()
	leader := e.serve()
	w := startWorkload(t, e, fmt.Sprint("/round-", round), pacing{5 * time.Millisecond, 400 * time.Millisecond, waitLimit})
	checkExpiry := abandonSession(t, e, w.register+"-abandoned")
	w.awaitWrites(10)
	for range 1 + random.IntN(3)/2 {
		order := slices.Clone(e)
		random.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
		if random.IntN(2) == 0 {
			order = append(ensemble{leader}, order.without(leader)...)
		}
		victims := 1 + random.IntN(len(e)/2)
		if random.IntN(5) == 0 {
			victims = 1 + random.IntN(len(e))
		}
		fault := faults[random.IntN(len(faults))]
		injected = append(injected, fmt.Sprint(time.Now().Format(time.StampMilli), " ", fault.name, order[:victims].lines()))
		fault.inject(n, order[:victims], order[victims:])
		time.Sleep(time.Duration(50+random.IntN(1200)) * time.Millisecond)
	}
	n.heal()
	e.signal(syscall.SIGCONT)
	e.serve()
	w.awaitWrites(10)
	checkExpiry()
	return w.finish()
}

// abandonSession leaves a session with an ephemeral node to expire. The function that it returns verifies
// that the node went, not before the timeout, and that the session went with it.
func abandonSession(t *testing.T, e ensemble, path string) (check func()) {
	const timeout = 500 * time.Millisecond
	var owner *client
	var opened time.Time
	eventually(t, func() error { // On a busy machine the session may expire before its first request.
		opened = time.Now()
		owner = connect(t, e, timeout)
		defer owner.disconnect()
		if code, err := owner.call(jute.OpCreate, newNode(path, jute.FlagEphemeral), nil); err != nil || code != jute.OK {
			return errors.Join(err, fmt.Errorf("create %s: %v", path, code))
		}
		return nil
	})
	witness := connect(t, e, waitLimit) // Its session is younger than the node, so it sees it.
	witness.ioTimeout = time.Second
	gone := make(chan time.Duration, 1)
	go func() {
		for ; t.Context().Err() == nil; time.Sleep(20 * time.Millisecond) {
			if code, _ := witness.call(jute.OpExists, &jute.PathWatch{Path: path}, nil); code == jute.NoNode {
				gone <- time.Since(opened)
				return
			}
		}
	}()
	return func() {
		select {
		case after := <-gone:
			if after < timeout {
				t.Errorf("%s vanished after %v, before its session's timeout", path, after)
			}
		case <-time.After(waitLimit):
			t.Fatalf("%s outlives its session", path)
		}
		owner.zxid = witness.zxid
		witness.closeSession()
		eventually(t, func() error {
			if err := owner.reconnect(); err == nil {
				t.Fatalf("%s vanished, but its session is alive", path)
			} else if !errors.Is(err, errExpired) {
				return err
			}
			return nil
		})
	}
}
