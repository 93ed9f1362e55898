package compact

import "github.com/kalda/kalda/internal/format/batch"

// Gate keeps a tombstone or a transaction marker beyond its delete horizon while any replica may still need
// it. Apache Kafka looks only at the horizon, so a replica that was away for longer keeps a deleted value for
// ever, or takes the producer's next marker for the end of an aborted transaction.
//
// The test is that every assigned replica has compacted past the record, which is more than having fetched
// it. What a replica has compacted is synced, so a power loss does not take the tombstone back. And it no
// longer holds the values that the tombstone deletes, so it cannot hand them to a new replica that finishes
// its copy from another leader.
//
// A Gate serves one round. A nil Gate keeps nothing.
//
// A replica that cannot report its progress counts with its log end while it is in sync. That applies to
// Apache's brokers, and to those without a cleaner. Superseded values are removed regardless, so after an
// unclean election that loses a key's newer value, a replica may lack the key.
type Gate struct {
	// Cleaned is the offset up to which this replica was compacted before the round.
	Cleaned batch.Offset
	// OtherReplicasCleaned returns the offset up to which all other replicas are compacted. It is called at most
	// once, and only if a horizon has passed.
	OtherReplicasCleaned func() batch.Offset
	// PurgedEnd is the offset after the last tombstone or marker that the gate has let go, or 0.
	PurgedEnd batch.Offset

	asked         bool
	others        batch.Offset
	pastTombstone batch.Offset // the offset after the last tombstone that was kept for another replica, or 0
	keptMarker    bool
}

func (g *Gate) othersReached(o batch.Offset) bool {
	if !g.asked {
		g.asked, g.others = true, g.OtherReplicasCleaned()
	}
	return g.others >= o
}

func (g *Gate) isCompacted(o batch.Offset) bool { return g != nil && o < g.Cleaned }

func (g *Gate) mayRemoveTombstone(o batch.Offset) bool {
	switch {
	case g == nil:
		return true
	case o >= g.Cleaned:
		return false
	case !g.othersReached(o + 1):
		g.pastTombstone = o + 1
		return false
	}
	g.PurgedEnd = max(g.PurgedEnd, o+1)
	return true
}

// mayRemoveMarker is for a marker whose transaction has left no batch in this log. Records after the marker
// may have superseded those batches, so the others must have compacted as far as this replica has.
func (g *Gate) mayRemoveMarker(o batch.Offset) bool {
	switch {
	case g == nil:
		return true
	case o >= g.Cleaned:
		return false
	case !g.othersReached(g.Cleaned):
		g.keptMarker = true
		return false
	}
	g.PurgedEnd = max(g.PurgedEnd, o+1)
	return true
}

// Awaited reports whether the round, which compacted the log up to end, kept anything for another replica.
// Another round is worth its cost once all of them are compacted up to the returned offset.
func (g *Gate) Awaited(end batch.Offset) (offset batch.Offset, ok bool) {
	if g.pastTombstone > 0 {
		return g.pastTombstone, true
	}
	return end, g.keptMarker
}
