package kraft

// A controller whose disk was replaced may be formatted as the sole voter by mistake. It would then write a
// second log under the same cluster id and with the same epochs. Two quorums that exist side by side in this
// way are called rival quorums. Truncation by epoch cannot tell their logs apart, so a node that later
// followed the other quorum's leader would keep records that no other node of that quorum has.

// isStandalone reports whether the log knows of no voter but this node, now or earlier.
func (c *Core) isStandalone() bool {
	return c.history.version() >= 1 && len(c.voters()) == 1 && c.isVoter() && len(c.history.previous()) <= 1
}

// isBootstrappingAlone reports whether this node is about to start a quorum although it knows other
// controllers. It first asks them for a leader, for one fetch timeout.
func (c *Core) isBootstrappingAlone() bool {
	return c.log.End == 0 && len(c.cfg.Bootstrap) > 1 && c.isStandalone()
}

// isFromRivalQuorum reports whether a request addressed to the voter k comes from a rival quorum. That is so
// if this node is the only static voter, because the sender must then have other voters in its
// controller.quorum.voters. It is also so if this node is standalone, and k has its node id but the directory
// id of an earlier disk. Neither quorum may learn the other's epoch.
func (c *Core) isFromRivalQuorum(k Key) bool {
	return c.isSoleStaticVoter() || c.isStandalone() && k.ID == c.cfg.Self.ID && !c.isAddressee(k)
}

func (c *Core) onRivalQuorum() {
	if c.isSoleStaticVoter() {
		c.fatal("controller.quorum.voters names only this node, but other nodes list more and have elected a leader of their own; " +
			"decide which of the two quorums has your topics, and restart the nodes of the other quorum with empty directories")
		return
	}
	c.fatal("this node was formatted as the only voter (--standalone), but its cluster has a quorum already; " +
		"to join that quorum, give this node empty directories and format them with --no-initial-controllers")
}
