package kraft

// onFetchResponse does what the leader's response requires: it truncates the log, starts to download a
// snapshot, or appends batches.
func (c *Core) onFetchResponse(p *peer, r *FetchResponse) {
	if !c.processStatus(p, r) || c.role != Follower {
		return
	}
	switch {
	case r.Diverging != nil:
		c.truncateDiverged(*r.Diverging)
	case r.Snapshot != nil:
		if r.Snapshot.Offset < 0 || r.Snapshot.Epoch < 0 {
			c.backOff(p)
			return
		}
		if c.stopBeforeRebuiltSnapshot() || c.stopBeforeOlderSnapshot(*r.Snapshot) {
			return
		}
		c.startDownload(*r.Snapshot)
	case c.cfg.Committed.End > 0 && !c.historyVerified:
		c.backOff(p) // Voters with new disks use offsets and epochs again, so these records may be unrelated.
	default:
		c.appendFetched(p, r)
	}
	c.fetchDeadline = c.now.Add(c.cfg.FetchTimeout)
	c.fetchedFromLeader, c.leaderSuspected = true, false
}

// truncateDiverged truncates the log to where it agrees with the leader's, or stops the node if that would
// remove committed records.
func (c *Core) truncateDiverged(end EpochEnd) {
	to := c.log.truncationOffset(end)
	if c.stopIfRebuiltWithout(min(to, end.End)) || c.stopIfCommittedEarlier(to) {
		return
	}
	if end.End < c.hw || to < c.hw {
		c.fatal("the leader's log ends epoch %d at %d, below the high watermark %d, so it lacks committed metadata; "+
			"copy this node's directories before you start it again", end.Epoch, end.End, c.hw)
		return
	}
	c.info("truncating the log from offset %d to %d, because the leader's log ends epoch %d at offset %d", c.log.End, to, end.Epoch, end.End)
	c.log.truncate(to)
	c.history.truncate(to)
	c.syncedEnd = min(c.syncedEnd, c.log.End)
	c.out.Disk = append(c.out.Disk, Truncate{to})
}

// appendFetched appends the batches that continue the log, and advances the high watermark. The first batch
// that does not fit, and all after it, are left for the next fetch, because a new leader's response may have
// overtaken a slow one (KAFKA-18723, KAFKA-18838).
func (c *Core) appendFetched(p *peer, r *FetchResponse) {
	for i := range r.Batches {
		b := &r.Batches[i]
		if b.Base != c.log.End || b.Last < b.Base || b.Epoch > c.epoch || b.Epoch < c.log.lastEpoch() {
			r.HasInvalidData = true
			break
		}
		c.log.append(b)
		c.history.add(b.Control)
		c.out.Disk = append(c.out.Disk, Append{*b})
	}
	if r.HasInvalidData {
		c.info("ignoring records from node %d that are corrupt or do not continue the log at offset %d", p.id, c.log.End)
		c.backOff(p)
	}
	if r.HighWatermark != NoOffset {
		c.hw = max(c.hw, min(c.log.End, r.HighWatermark))
		c.recordFirstHW(r.HighWatermark)
		if c.hw >= r.HighWatermark {
			c.caughtUpAt = p.sentAt
		}
		c.compareStaticVoters()
	}
}
