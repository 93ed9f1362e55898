//go:build processes

package failover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/test/launch"
)

// fault takes the victim out of the cluster. begin does not wait for the effect, so that consumers can start
// meanwhile. end runs once the consumers read without the victim.
type fault struct {
	name       string
	begin, end func(*scenario) error
	// holdsRequests says that the victim's connections stay open. Clients wait on them, kafkajs for minutes, so
	// only the consumers that start after the failover must read before the fault ends.
	holdsRequests bool
}

var faults = []fault{
	{name: "kill", begin: exitBy(syscall.SIGKILL), end: (*scenario).restart},
	{name: "pause", begin: (*scenario).pause, end: (*scenario).resume, holdsRequests: true},
	{name: "stop", begin: exitBy(syscall.SIGTERM), end: (*scenario).restart},
	{name: "drain", begin: (*scenario).drain, end: (*scenario).retire},
}

func exitBy(signal syscall.Signal) func(*scenario) error {
	return func(s *scenario) error {
		s.victim.ExitExpected = true
		return s.victim.Signal(signal)
	}
}

func (s *scenario) restart() error {
	if err := s.victim.Wait(launch.WaitLimit); err != nil {
		return err
	}
	if err := s.victim.Launch(); err != nil {
		return err
	}
	return s.awaitHealthy()
}

func (s *scenario) pause() error { return s.victim.Signal(syscall.SIGSTOP) }

func (s *scenario) resume() error {
	if err := s.victim.Signal(syscall.SIGCONT); err != nil {
		return err
	}
	return s.awaitHealthy()
}

// drain reassigns every partition to the other two brokers.
func (s *scenario) drain() error {
	view, err := s.victim.Metadata()
	if err != nil {
		return err
	}
	isVictim := func(id int32) bool { return int(id) == s.victim.ID }
	var moves kadm.AlterPartitionAssignmentsReq
	for _, t := range view.Topics {
		for _, p := range t.Partitions {
			moves.Assign(*t.Topic, p.Partition, slices.DeleteFunc(p.Replicas, isVictim))
		}
	}
	return s.administer(func(ctx context.Context, admin *kadm.Client) error {
		results, err := admin.AlterPartitionAssignments(ctx, moves)
		return errors.Join(err, results.Error())
	})
}

func (s *scenario) retire() error { return s.victim.Stop(syscall.SIGTERM) }

// failedOver checks that the victim has left every ISR.
func (s *scenario) failedOver() error {
	view, err := s.Others(s.victim)[0].Metadata()
	if err != nil {
		return err
	}
	for _, t := range view.Topics {
		for _, p := range t.Partitions {
			if slices.Contains(p.ISR, int32(s.victim.ID)) {
				return fmt.Errorf("node %d is in the ISR of %s-%d", s.victim.ID, *t.Topic, p.Partition)
			}
		}
	}
	return nil
}
