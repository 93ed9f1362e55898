//go:build long

package registry_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

var seeds = flag.Uint64("seeds", 2, "the number of seeds of TestChaos")

// ledger holds what clients were told.
type ledger struct {
	mu      sync.Mutex
	names   map[int]string    // by id
	answers map[string]string // what a request must get at the end
}

func (l *ledger) expect(request, answer string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.answers[request] = answer
}

// register adds a new schema on one node, looks for it on the next, and may delete it for good.
func (l *ledger) register(r rig, node int32, subject, name string, thenDelete bool) {
	body, ok := strings.CutPrefix(r.call(node, register(subject, name)), "200 ")
	if !ok {
		return
	}
	var v struct{ ID, Version int }
	json.Unmarshal([]byte(body), &v)
	l.mu.Lock()
	if earlier, ok := l.names[v.ID]; ok {
		r.t.Errorf("id %d names both %s and %s", v.ID, earlier, name)
	}
	l.names[v.ID] = name
	l.mu.Unlock()

	byID, version := fmt.Sprint("GET /schemas/ids/", v.ID), fmt.Sprintf("/subjects/%s/versions/%d", subject, v.Version)
	if got := r.call(node%3+1, byID); got[0] != '0' && got[0] != '5' && !strings.Contains(got, fixed(name)) {
		r.t.Errorf("%s after the registration of %s: %s", byID, name, got)
	}
	if !thenDelete {
		l.expect(byID, "200 *"+fixed(name))
		l.expect("GET "+version, "200 "+body)
	} else if r.call(node, "DELETE "+version)[0] == '2' && r.call(node, "DELETE "+version+"?permanent=true")[0] == '2' {
		l.expect(byID, "404")
	}
}

func (l *ledger) verify(r rig) {
	for _, n := range r.Nodes {
		r.want(n.ID, "GET /subjects/none/versions", "404") // It has caught up.
		for request, answer := range l.answers {
			r.want(n.ID, request, answer)
		}
	}
}

// startClients has two clients on each node register at the same instants, until stop is called.
func startClients(r rig, seed uint64) (l *ledger, stop func()) {
	r.want(1, `PUT /config {"compatibility":"NONE"}`, "200")
	l = &ledger{names: map[int]string{}, answers: map[string]string{}}
	done := make(chan struct{})
	var clients sync.WaitGroup
	for client := range 6 {
		clients.Go(func() {
			random := rand.New(rand.NewPCG(seed, uint64(client)))
			for i := 0; clock.Sleep(done, time.Until(time.Now().Truncate(time.Second).Add(time.Second))); i++ {
				subject, name := fmt.Sprint("s", random.IntN(8)), fmt.Sprintf("C%dN%d", client, i)
				l.register(r, int32(1+client%3), subject, name, random.IntN(3) == 0)
			}
		})
	}
	stop = sync.OnceFunc(func() {
		close(done)
		clients.Wait()
	})
	r.t.Cleanup(stop)
	return l, stop
}

func TestConcurrentWriters(t *testing.T) {
	run(t, clustertest.Config{Combined: 3}, func(r rig) {
		l, stop := startClients(r, 1)
		time.Sleep(3 * time.Second)
		stop()
		l.verify(r)
		if len(l.names) < 12 {
			r.t.Errorf("only %d registrations succeeded", len(l.names))
		}
	})
}

func TestChaos(t *testing.T) {
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			run(t, clustertest.Config{Combined: 3}, func(r rig) {
				l, stop := startClients(r, seed)
				r.compactEagerly()
				random := rand.New(rand.NewPCG(seed, 100))
				for _, kind := range random.Perm(8) {
					injectFault(r, random, kind%4)
				}
				stop()
				r.AwaitISR("_schemas", 0, 1, 2, 3)
				l.verify(r)

				l.register(r, 1, "highest", "Last", true)
				r.awaitCompacted(`"highest"`)
				r.PowerOff(clustertest.LoseUnsynced, r.Nodes...)
				r.Start()
				r.AwaitISR("_schemas", 0, 1, 2, 3)
				before := len(l.names)
				l.register(r, 2, "after", "After", false)
				l.verify(r)
				r.t.Logf("%d registrations", len(l.names))
				if before < 50 || len(l.names) == before {
					r.t.Error("too few registrations succeeded")
				}
			})
		})
	}
}

func injectFault(r rig, random *rand.Rand, kind int) {
	victim := r.Leader("_schemas", 0)
	if random.IntN(3) == 0 {
		victim = r.Nodes[random.IntN(3)]
	}
	amidWrites := 5*time.Second + time.Duration(random.IntN(60))*time.Millisecond
	time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(amidWrites)))
	switch kind {
	case 0:
		victim.Kill()
	case 1:
		r.PowerOff(random.Uint64(), victim)
	case 2:
		r.Isolate(victim)
	case 3:
		r.Net.Partition(victim.Host, r.Except(victim)[0].Host)
	}
	time.Sleep(time.Duration(1+random.IntN(30)) * time.Second)
	r.Net.Heal()
	r.Start()
}
