package kraft

// A voter whose log was cut at damage has acknowledged records that it no longer has. If it voted by its
// shorter log, it and a lagging voter could elect a leader that lacks committed records. So it remembers in
// Election.Lost where its log ended, votes as if the log still reached there, and starts no election. Its
// fetches count as usual, because they acknowledge only what it has.

func (c *Core) lacksRecords() bool { return c.log.epochEnd().Before(c.lost) }

// forgetLossIfRestored is called before the batches of r are appended. The log is durable then, and is a
// prefix of the leader's.
//
// Election.Lost may lie beyond every log, if the damage hid the true end. So it also suffices to have the
// leader's whole log: that holds every committed record, and every record for which the leader has counted
// this node's acknowledgement.
func (c *Core) forgetLossIfRestored(r *FetchResponse) {
	if c.lost == (EpochEnd{}) {
		return
	}
	nothingToFetch := len(r.Batches) == 0 && !r.HasInvalidData
	hasAllCommitted := r.HighWatermark != NoOffset && c.log.End >= r.HighWatermark
	if !c.lacksRecords() || nothingToFetch && hasAllCommitted {
		c.info("the records that were lost to damage have been fetched again")
		c.lost = EpochEnd{}
	}
}
