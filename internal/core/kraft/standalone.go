package kraft

// A member whose disk was replaced may be formatted as the sole voter by mistake. It would then write a
// second log under the same cluster id and with the same epochs. Truncation by epoch cannot tell such logs
// apart, so whoever later followed the other's leader would keep records that nobody else has.

// standalone reports whether the log knows of no voter but this node, now or earlier.
func (c *Core) standalone() bool {
	return c.history.version() >= 1 && len(c.voters()) == 1 && c.isVoter() && len(c.history.previous()) <= 1
}

// founding reports whether this node is about to start a quorum although it knows other controllers. It asks
// them for one fetch timeout first.
func (c *Core) founding() bool { return c.log.End == 0 && len(c.cfg.Bootstrap) > 1 && c.standalone() }

// fromRivalQuorum reports whether a request to the voter k is meant for an earlier disk of a standalone node,
// or comes from a node with a longer static list. Neither side may learn the other's epoch.
func (c *Core) fromRivalQuorum(k Key) bool {
	return c.soleStaticVoter() || c.standalone() && k.ID == c.cfg.Self.ID && !c.addressed(k)
}

func (c *Core) onRivalQuorum() {
	if c.soleStaticVoter() {
		c.fatal("controller.quorum.voters names only this node, but other nodes list more and have elected a leader of their own; " +
			"keep the side that has your topics, and give the other empty directories")
		return
	}
	c.fatal("this node was formatted as the only voter (--standalone), but its cluster has a quorum already; " +
		"to join that, give it empty directories and format them with --no-initial-controllers")
}
