package zkcontroller

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/zkmeta"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/zkclient"
)

var errDeposed = errors.New("this broker is no longer the controller")

// Run stands for election, and leads whenever it wins. It returns when ctx or the session ends. Closing the
// session then lets another broker take over.
func (c *Controller) Run(ctx context.Context, session *zkclient.Session) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-session.Done():
			cancel()
		case <-ctx.Done():
		}
	}()
	var retry backoff
	for ctx.Err() == nil {
		switch won, err := c.elect(ctx, session); {
		case err != nil:
			if retry.isNew(err) && ctx.Err() == nil {
				c.log.Warn("cannot take part in the controller election; retrying", "error", err)
			}
			retry.wait(ctx)
		case won != nil:
			c.lead(ctx, won)
		}
	}
}

// elect takes one step of the election. It returns nothing if the caller should look again. The winner is
// always read from the tree, so a lost reply needs no special case.
func (c *Controller) elect(ctx context.Context, session *zkclient.Session) (*fencedSession, error) {
	c.inbox.takeChanged()
	results := session.Pipeline(ctx, []zkclient.Op{
		zkclient.GetOp(znode.ControllerEpochPath, false), zkclient.GetOp(znode.ControllerPath, true),
	})
	counter, holder := &results[0], &results[1]
	switch {
	case holder.Err != nil && !isAbsent(holder.Err):
		return nil, holder.Err
	case holder.Err == nil && holder.Stat.EphemeralOwner != session.ID():
		c.standBy(ctx, holder.Data)
		return nil, nil
	case isAbsent(counter.Err):
		last := int32(0)
		if c.cfg.KnownEpoch != nil { // If the znode was deleted, the running brokers would reject a lower one.
			last = c.cfg.KnownEpoch()
		}
		create := c.createOp(znode.ControllerEpochPath, znode.EncodeControllerEpoch(last), 0)
		return nil, ignoreLostRace(session.Do(ctx, create).Err)
	case counter.Err != nil:
		return nil, counter.Err
	}
	epoch, err := znode.DecodeControllerEpoch(counter.Data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", znode.ControllerEpochPath, err)
	}
	zk := &fencedSession{
		session: session, epoch: epoch, version: counter.Stat.Version, acl: c.cfg.ACL,
		multiOps: c.cfg.MaxMultiOps,
	}
	switch {
	case holder.Err != nil:
		c.inbox.controller.Store(int32(meta.NoNode))
		self := znode.Controller{BrokerID: c.cfg.Controller.Self, Timestamp: time.Now().UnixMilli()}
		_, err := session.Multi(ctx, c.createOp(znode.ControllerPath, self.Encode(), jute.FlagEphemeral),
			zkclient.SetOp(znode.ControllerEpochPath, znode.EncodeControllerEpoch(epoch+1), zk.version))
		return nil, ignoreLostRace(err)
	case holder.Stat.Czxid != counter.Stat.Mzxid || holder.Stat.Version != 0:
		// One of the two znodes was overwritten by hand, which asks for a new election.
		return nil, zk.write(ctx, deleteWrite(znode.ControllerPath, zkmeta.AnyVersion))
	}
	return zk, nil
}

func (c *Controller) createOp(path string, data []byte, flags int32) zkclient.Op {
	return zkclient.CreateOp(zkclient.Node{Path: path, Data: data, ACL: c.cfg.ACL(path), Flags: flags})
}

func ignoreLostRace(err error) error {
	if code := zkclient.CodeOf(err); code == jute.NodeExists || code == jute.BadVersion {
		return nil
	}
	return err
}

// standBy waits until /controller changes.
func (c *Controller) standBy(ctx context.Context, body []byte) {
	if holder, err := znode.DecodeController(body); err != nil {
		c.log.Error("no controller can be elected until this znode is deleted",
			"path", znode.ControllerPath, "error", err)
	} else {
		c.inbox.controller.Store(int32(holder.BrokerID))
	}
	for !c.inbox.takeChanged()[znode.ControllerPath] {
		select {
		case <-c.inbox.wakeup:
		case <-ctx.Done():
			return
		}
	}
}

// lead holds one controller epoch. The senders outlive a reload, so each broker's requests stay in order.
func (c *Controller) lead(ctx context.Context, zk *fencedSession) {
	c.log.Info("elected controller", "epoch", zk.epoch)
	c.inbox.controller.Store(int32(c.cfg.Controller.Self))
	brokers := &senders{owner: c, epoch: zk.epoch, live: map[meta.NodeID]*sender{}, announced: meta.Empty()}
	defer brokers.stop()
	unwritable := &quarantine{topics: map[string]error{}}
	var retry backoff
	for {
		c.leader = newLeader(c, zk, brokers, unwritable)
		err := c.leader.run(ctx)
		c.leader = nil
		if ctx.Err() != nil || errors.Is(err, errDeposed) {
			c.log.Info("resigned as controller", "epoch", zk.epoch)
			return
		}
		if retry.isNew(err) {
			c.log.Warn("reading the metadata from ZooKeeper again", "reason", err)
		}
		if isAbsent(err) {
			_ = zk.restoreParents(ctx) // If this fails, so does the next write.
		}
		if !unwritable.add(err) {
			retry.wait(ctx)
		}
	}
}

// backoffMemory is the time without a failure after which the next one counts as the first.
const backoffMemory = time.Minute

// backoff paces retries and keeps a lasting failure from filling the log.
type backoff struct {
	failures int
	lastErr  string
	failedAt time.Time
}

// isNew notes a failure, and reports whether it differs from the previous one.
func (b *backoff) isNew(err error) bool {
	if time.Since(b.failedAt) > backoffMemory {
		*b = backoff{}
	}
	repeated := err.Error() == b.lastErr
	b.lastErr, b.failedAt = err.Error(), time.Now()
	return !repeated
}

func (b *backoff) wait(ctx context.Context) {
	b.failures++
	clock.Sleep(ctx.Done(), clock.Backoff{First: 10 * time.Millisecond, Max: time.Second}.Pause(b.failures))
}
