package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/server/lifecycle"
	"github.com/kalda/kalda/internal/wire"
)

const (
	// progressInterval is how often a node that is still starting logs what it waits for.
	progressInterval = 5 * time.Second
	// handoverTimeout bounds the wait for the image that names a stopping broker's successors.
	handoverTimeout = time.Second
)

// run starts the parts in order and returns when the node serves.
func (n *Node) run(ctx context.Context) error {
	n.spawn(func(ctx context.Context) error { return n.applier.run(ctx, n.applyImage) })
	if err := n.quorum.Start(); err != nil {
		return err
	}
	n.spawn(func(ctx context.Context) error {
		select {
		case <-n.quorum.Done():
			return fmt.Errorf("metadata quorum: %w", n.quorum.Err())
		case <-ctx.Done():
			return nil
		}
	})
	if n.ctl != nil {
		if err := n.runController(); err != nil {
			return err
		}
	}
	if n.broker == nil {
		return nil
	}
	return n.runBroker(ctx)
}

func (n *Node) runController() error {
	n.spawn(func(ctx context.Context) error {
		id := n.advertise(advertisedControllers(n.cfg))
		lifecycle.RunController(ctx, id, n.channel.Call, n.ctl.Image, n.log)
		return nil
	})
	return n.serve(n.cfg.ControllerListeners, n.controllerTable())
}

func (n *Node) runBroker(ctx context.Context) error {
	caughtUp := n.whenApplied(func(img *meta.Image) bool { return img.Offset >= 0 })
	if err := n.wait(ctx, caughtUp, "a leader among the controllers of controller.quorum.*"); err != nil {
		return err
	}
	n.warnOfUnknownDirs()
	n.spawn(n.life.Run)
	if err := n.wait(ctx, n.whenApplied(n.isRegistered), "registration and log recovery"); err != nil {
		return err
	}
	n.warnOfIgnoredDefaults()
	n.broker.Start()
	for _, unfenced := range []<-chan struct{}{n.life.Unfence(), n.whenApplied(n.isUnfenced)} {
		if err := n.wait(ctx, unfenced, "the controller to unfence this broker"); err != nil {
			return err
		}
	}
	n.broker.LogDirs().SetStraysAside()
	return n.serve(n.cfg.BrokerListeners, n.broker.Table())
}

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

// whenApplied returns a channel that is closed once an image that satisfies ok has been applied.
func (n *Node) whenApplied(ok func(*meta.Image) bool) <-chan struct{} {
	done := make(chan struct{})
	n.wg.Go(func() {
		if n.applier.await(n.running, ok) {
			close(done)
		}
	})
	return done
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
	if n.life != nil && n.cfg.Bool("controlled.shutdown.enable") && n.quorum.Err() == nil {
		n.handOverPartitions(ctx)
	}
	n.quorum.Resign(ctx) // while the controller listener is open: the successor may need this node's vote
	return n.close(ctx)
}

func (n *Node) handOverPartitions(ctx context.Context) {
	if err := n.life.Shutdown(ctx); err != nil {
		n.log.Warn("stopping without a controlled shutdown", "reason", err)
		return
	}
	// With that image, requests that still wait here are redirected instead of being cut off.
	ctx, cancel := context.WithTimeout(ctx, handoverTimeout)
	defer cancel()
	n.applier.await(ctx, func(img *meta.Image) bool { return !n.isUnfenced(img) })
}

// abort closes what a failed start has left.
func (n *Node) abort() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = n.close(ctx) // The start's own error is the one to report.
}

// close ends the parts that exist, in the reverse order of their start.
func (n *Node) close(ctx context.Context) (err error) {
	n.cancel()
	if n.wire != nil {
		n.wire.Shutdown(ctx)
	}
	if n.channel != nil {
		n.channel.Close()
	}
	n.wg.Wait()
	if n.watcher != nil {
		n.watcher.Wait()
	}
	if n.broker != nil {
		err = n.broker.Close(ctx)
	}
	if n.quorum != nil {
		err = errors.Join(err, n.quorum.Close(ctx))
	}
	if n.console != nil {
		_ = n.console.Close(ctx)
	}
	if n.lock != nil {
		_ = n.lock.Close()
	}
	return err
}
