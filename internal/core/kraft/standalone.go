package kraft

// A member whose disk was replaced may be formatted as the sole voter by mistake. It would then write a
// second log under the same cluster id and with the same epochs: a rival quorum. Truncation by epoch cannot
// tell such logs apart, so a node that later followed the other side's leader would keep records that no
// other node has.

// isStandalone reports whether the log knows of no voter but this node, now or earlier.
func (c *Core) isStandalone() bool {
	return c.history.version() >= 1 && len(c.voters()) == 1 && c.isVoter() && len(c.history.previous()) <= 1
}

// isBootstrappingAlone reports whether this node is about to start a quorum although it knows other
// controllers. It first asks them for a leader, for one fetch timeout.
func (c *Core) isBootstrappingAlone() bool {
	return c.log.End == 0 && len(c.cfg.Bootstrap) > 1 && c.isStandalone()
}

// isFromRivalQuorum reports whether a request to the voter k is meant for an earlier disk of a standalone
// node, or comes from a node with a longer static list. Neither side may learn the other's epoch.
func (c *Core) isFromRivalQuorum(k Key) bool {
	return c.isSoleStaticVoter() || c.isStandalone() && k.ID == c.cfg.Self.ID && !c.isAddressee(k)
}

func (c *Core) onRivalQuorum() {
	if c.isSoleStaticVoter() {
		c.fatal("controller.quorum.voters names only this node, but other nodes list more and have elected a leader of their own; " +
			"keep the side that has your topics, and give the other empty directories")
		return
	}
	c.fatal("this node was formatted as the only voter (--standalone), but its cluster has a quorum already; " +
		"to join that, give it empty directories and format them with --no-initial-controllers")
}
