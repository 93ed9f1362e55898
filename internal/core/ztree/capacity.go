package ztree

import "github.com/kalda/kalda/internal/format/jute"

// These estimate the memory that each thing takes apart from its strings.
const (
	// NodeBytes is for a znode and its entry among its parent's children.
	NodeBytes      = 160
	ephemeralBytes = 96 // for its entry in the index of ephemerals
	aclBytes       = 160
	aclEntryBytes  = 64
	watchBytes     = 160
)

// MemoryQuota is the Name of a QuotaBreach that Config.MaxBytes has caused.
const MemoryQuota = "memory"

// smallGrowthBytes is the most by which an update may enlarge a znode out of the reserve.
const smallGrowthBytes = 256

// Bytes estimates the memory of the tree.
func (v *View) Bytes() int64 {
	return v.dataSize + v.aclSize + int64(v.nodeCount)*NodeBytes + int64(v.ephemeralCount)*ephemeralBytes
}

// Bytes estimates the memory of what has been loaded so far.
func (l *Loader) Bytes() int64 { return l.tree.Peek().Bytes() }

// Bytes estimates the memory of all watches.
func (w *Watches) Bytes() int64 { return w.pathBytes + int64(w.count)*watchBytes }

// sizeOfACL estimates the memory of an aclEntry, which holds its list both decoded and encoded.
func sizeOfACL(list []jute.ACL) int64 {
	size := aclBytes
	for _, a := range list {
		size += aclEntryBytes + 2*(len(a.ID.Scheme)+len(a.ID.ID))
	}
	return int64(size)
}

// checkCapacity returns QuotaExceeded if the tree has no room to grow by the given bytes. Like a quota, it
// does not count the outstanding changes, whose size the driver bounds.
//
// The last sixteenth is a reserve for ephemerals and small updates, so that locks, elections and Kafka's
// brokers keep working when an application has filled the tree.
func (p *Planner) checkCapacity(path string, growth int64, mayUseReserve bool) jute.Code {
	limit := p.view.cfg.MaxBytes
	if limit == 0 || growth <= 0 {
		return jute.OK
	}
	if !mayUseReserve {
		limit -= limit / 16
	}
	usage := p.view.Bytes() + growth
	if usage <= limit {
		return jute.OK
	}
	p.lastQuotaBreach = &QuotaBreach{Path: path, Name: MemoryQuota, Limit: limit, Usage: usage, Refused: true}
	return jute.QuotaExceeded
}
