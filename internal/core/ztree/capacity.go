package ztree

import (
	"strings"

	"github.com/kalda/kalda/internal/format/jute"
)

// These estimate the memory that each thing takes apart from its strings.
const (
	// NodeBytes is for a znode and its entry among its parent's children.
	NodeBytes      = 160
	parentBytes    = 112 // for its childMap
	ephemeralBytes = 96  // for its entry in the index of ephemerals
	aclBytes       = 160
	aclEntryBytes  = 64
	watchBytes     = 160
)

// MemoryQuota is the Name of a QuotaBreach that Config.MaxBytes has caused.
const MemoryQuota = "memory"

// smallGrowthBytes is the most by which an update may enlarge a znode out of the reserve.
const smallGrowthBytes = 256

// Bytes estimates the memory of the tree.
func (v *View) Bytes() int64 { return v.dataSize + v.overhead }

// AllocatedBytes is Bytes with what the allocator adds to the znodes' data.
func (v *View) AllocatedBytes() int64 { return v.Bytes() + v.padding }

// overheadOf estimates the memory of a znode, less the length of its path and data.
func overheadOf(path string, n *node) int64 {
	size := NodeBytes
	if prefix := strings.LastIndexByte(path, '/') + 1; prefix > maxPinnedBytes { // Only its name is stored.
		size -= prefix
	}
	if n.children != nil {
		size += parentBytes
	}
	if n.ephemeralOwner != 0 {
		size += ephemeralBytes + len(path)
	}
	return int64(size)
}

// Bytes estimates the memory of what has been loaded so far.
func (l *Loader) Bytes() int64 { return l.tree.Peek().AllocatedBytes() }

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
// brokers keep working when an application has filled the tree. A tree that was stored under a higher limit
// may be past that reserve when the Planner starts, and then gets a smaller one.
func (p *Planner) checkCapacity(path string, growth int64, mayUseReserve bool) jute.Code {
	limit := p.view.cfg.MaxBytes
	if limit == 0 || growth <= 0 {
		return jute.OK
	}
	limit = max(limit, p.view.cfg.MaxAllocatedBytes-p.view.padding)
	if mayUseReserve {
		limit = max(limit, p.initialBytes+limit/64)
	} else {
		limit -= limit / 16
	}
	usage := p.view.Bytes() + growth
	if usage <= limit {
		return jute.OK
	}
	p.lastQuotaBreach = &QuotaBreach{Path: path, Name: MemoryQuota, Limit: limit, Usage: usage, Refused: true}
	return jute.QuotaExceeded
}
