package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/kafka/wire"
)

const (
	// progressInterval is how often a node that is still starting logs what it waits for.
	progressInterval = 5 * time.Second
	// handoverTimeout bounds the wait for the image that names a stopping broker's successors.
	handoverTimeout = time.Second
)

func (n *Node) serve(listeners []config.Listener, table *wire.Table) error {
	for _, l := range listeners {
		if err := n.wire.Serve(l.Name, table); err != nil {
			return err
		}
	}
	return nil
}

// spawn runs a task until the node stops. An error before then is fatal to the node.
func (n *Node) spawn(task func(ctx context.Context) error) {
	n.wg.Go(func() {
		if err := task(n.running); err != nil && n.running.Err() == nil {
			n.fail(err)
		}
	})
}

// wait waits for one step of the start.
func (n *Node) wait(ctx context.Context, done <-chan struct{}, what string) error {
	n.unready.Store(new("waiting for " + what))
	for {
		select {
		case <-done:
			return nil
		case <-ctx.Done():
			return fmt.Errorf("stopped while waiting for %s: %w", what, ctx.Err())
		case err := <-n.fatal:
			return err
		case <-time.After(progressInterval):
			n.log.Info("waiting for " + what)
		}
	}
}

// Stop hands the node's leaderships over and closes it. ctx bounds the waits for other nodes and for clients.
func (n *Node) Stop(ctx context.Context) error {
	n.unready.Store(new("stopping"))
	n.source.handOver(ctx)
	return n.close(ctx)
}

// Close closes the node without handing its leaderships over or waiting for its clients.
func (n *Node) Close() error {
	n.unready.Store(new("stopping"))
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return n.close(ctx)
}

// abort closes what a failed start has left. The start's own error is the one to report.
func (n *Node) abort() { _ = n.Close() }

// close ends the parts that exist, in the reverse order of their start.
func (n *Node) close(ctx context.Context) (err error) {
	n.cancel()
	if n.wire != nil {
		n.wire.Shutdown(ctx)
	}
	n.source.stopTasks()
	if n.id.history != nil {
		n.id.history.Close() // while the directories are locked
	}
	if n.broker != nil {
		err = n.broker.Close(ctx)
	}
	err = errors.Join(err, n.source.close(ctx))
	if n.console != nil {
		_ = n.console.Close(ctx)
	}
	return err
}
