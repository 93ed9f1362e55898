package zkconsole

import (
	"context"
	"errors"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/reach"
	"github.com/kalda/kalda/internal/node/reachcheck"
	"github.com/kalda/kalda/internal/zookeeper/admin"
)

// joinPollInterval is how often a new server looks whether it has joined a quorum.
const joinPollInterval = 50 * time.Millisecond

var errNoQuorum = errors.New("this server is not part of a quorum")

// ready returns nil if the server is in a quorum whose members reach it, and the reason otherwise.
func (c *Console) ready() error {
	if !c.inQuorum() {
		return errNoQuorum
	}
	return c.reachable.Err()
}

func (c *Console) inQuorum() bool {
	role := c.server.Role()
	return role.Serving && role.Mode != admin.ReadOnly
}

// checkReachability begins once the server has joined a quorum, and so knows the current members.
func (c *Console) checkReachability(running context.Context) {
	for !c.inQuorum() {
		if !clock.Sleep(running.Done(), joinPollInterval) {
			return
		}
	}
	c.reachable.Run(running)
}

// callers returns the members that would have to call this server if it led. An observer never does.
func (c *Console) callers() reachcheck.Peers {
	role := c.server.Role()
	if self, isMember := role.Members.Server(role.ID); !isMember || self.Observer {
		return nil
	}
	peers := reachcheck.Peers{}
	for _, member := range role.Members.Servers {
		if member.ID != role.ID {
			peers[member.ID] = func(ctx context.Context) reach.Answer { return c.server.AskToCallBack(ctx, member.ID) }
		}
	}
	return peers
}
