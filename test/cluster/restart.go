package cluster

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/kalda/kalda/test/launch"
)

// Restart stops a node and starts it as the given kind. The clients must make progress without it, and again
// once it leads its partitions.
func (w *Workload) Restart(n *launch.Kafka, kind string, signal syscall.Signal) error {
	if err := w.StopNode(n, signal); err != nil {
		return err
	}
	return w.StartNode(n, kind)
}

// StopNode stops a node, and waits until the clients make progress without it.
func (w *Workload) StopNode(n *launch.Kafka, signal syscall.Signal) error {
	if err := n.Stop(signal); err != nil {
		return err
	}
	if err := errors.Join(w.AwaitProgress(), w.AwaitUnregistered(n)); err != nil {
		return fmt.Errorf("while node %d is down: %w", n.ID, err)
	}
	return nil
}

// StartNode starts a node as the given kind, and waits until it leads its partitions and the clients make progress.
func (w *Workload) StartNode(n *launch.Kafka, kind string) error {
	n.Kind = kind
	if err := n.Launch(); err != nil {
		return err
	}
	if err := w.Await(func() error { return errors.Join(w.InSync(), w.PreferredLeaders()) }); err != nil {
		return err
	}
	return w.AwaitProgress()
}

// MoveQuorumTo restarts the active controller until it is of the given kind.
func (w *Workload) MoveQuorumTo(kind string) error {
	for range 5 {
		leader, err := w.ActiveController(w.Nodes[0])
		if err != nil || leader.Kind == kind {
			return err
		}
		if err := w.Restart(leader, leader.Kind, syscall.SIGTERM); err != nil {
			return err
		}
	}
	return errors.New("the other kind keeps the leadership")
}

// KillActiveController kills the active controller and starts it again.
func (w *Workload) KillActiveController() error {
	leader, err := w.ActiveController(w.Nodes[0])
	if err != nil {
		return err
	}
	return w.Restart(leader, leader.Kind, syscall.SIGKILL)
}
