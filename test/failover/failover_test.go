//go:build processes

package failover

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalda/kalda/test/cluster"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// scenario is one cluster with one fault, and the consumers of all libraries.
type scenario struct {
	*cluster.Cluster
	fault    fault
	victim   *launch.Kafka
	programs []*program
	produced atomic.Int64 // values sent to each partition
}

func TestConsumers(t *testing.T) {
	libraries, err := buildLibraries(suite.New(t))
	suite.Must(t, err)
	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			s := &scenario{Cluster: cluster.New(suite.New(t), *suite.Node), fault: f}
			s.run(libraries)
		})
	}
}

func (s *scenario) run(libraries []library) {
	t := s.Env.T
	s.startCluster()
	s.startProducer()
	// A consumer that first asked a paused victim would reach its coordinator only after the failover.
	bootstrap := launch.List(s.Others(s.victim), (*launch.Kafka).Address)
	for _, l := range libraries {
		p, err := startProgram(s.Env, l, bootstrap)
		suite.Must(t, err)
		s.programs = append(s.programs, p)
	}
	before, after := s.prepareWave("before"), s.prepareWave("after")
	// Clients still send some of their first requests to a random broker, so it takes several waves. The later ones
	// have only assigned consumers, which ask for their offsets at once.
	during := make([][]*consumer, 4)
	for i := range during {
		during[i] = s.prepareWave(fmt.Sprint("during", i+1))
		if i > 0 {
			during[i] = slices.DeleteFunc(during[i], func(c *consumer) bool { return c.mode != "assign" })
		}
	}
	all := slices.Concat(before, slices.Concat(during...), after)
	defer s.judge()

	s.startWave(before)
	s.awaitConsumers(before, "before the fault")
	suite.Must(t, s.awaitHealthy())

	suite.Must(t, s.fault.begin(s))
	for _, wave := range during {
		s.startWave(wave)
		time.Sleep(500 * time.Millisecond)
	}
	suite.Must(t, s.Await(s.failedOver))
	s.startWave(after)
	if s.fault.holdsRequests {
		s.awaitConsumers(after, "without the victim")
	} else {
		s.awaitConsumers(all, "without the victim")
	}

	suite.Must(t, s.fault.end(s))
	s.awaitConsumers(all, "after the fault")
}

func (s *scenario) startWave(wave []*consumer) {
	for _, c := range wave {
		suite.Must(s.Env.T, c.program.start(c))
	}
}

// awaitConsumers waits until every consumer has read, from each partition, a value that is not yet sent.
func (s *scenario) awaitConsumers(consumers []*consumer, when string) {
	t, began := s.Env.T, time.Now()
	end := int(s.produced.Load()) + 1
	err := s.Await(func() (behind error) {
		for _, p := range s.programs {
			suite.Must(t, p.collect())
		}
		for _, c := range consumers {
			behind = errors.Join(behind, c.reached(end))
		}
		return behind
	})
	if err != nil {
		t.Fatalf("consumers are stuck %s:\n%v", when, err)
	}
	t.Logf("%d consumers read %s (%.0f s)", len(consumers), when, time.Since(began).Seconds())
}

// judge fails the test for each incident that is not exempt, and logs the others.
func (s *scenario) judge() {
	for _, p := range s.programs {
		s.Env.Check(fmt.Sprintf("%d consumers of %s", len(p.consumers), p.name), func() (err error) {
			for _, group := range slices.Sorted(maps.Keys(p.consumers)) {
				for _, incident := range p.consumers[group].incidents {
					if isExempt(group, incident) {
						s.Env.T.Log("as on Apache:", group, incident)
					} else {
						err = errors.Join(err, fmt.Errorf("%s %s", group, incident))
					}
				}
			}
			return err
		})
	}
}
