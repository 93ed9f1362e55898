package node

import (
	"sync"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/startup"
)

// metadataChanges remembers what a broker needs from the records of the metadata log, and no image shows.
type metadataChanges struct {
	mu         sync.Mutex
	removals   *startup.Removals     // nil once the broker has taken them
	snapshotAt int64                 // the offset of the last snapshot that was loaded
	brokers    map[meta.NodeID]int64 // the offset of each registration's last change
}

// observe takes each committed image, including those of the replay at the start.
func (c *metadataChanges) observe(img *meta.Image, d *meta.Delta) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if d.Snapshot {
		c.snapshotAt = img.Offset
	}
	for id := range d.Brokers {
		c.brokers[id] = img.Offset
	}
	if c.removals != nil {
		c.removals.Observe(img, d)
	}
}

// brokerChangedAt implements replica.Membership.ChangedAt.
func (c *metadataChanges) brokerChangedAt(id meta.NodeID) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return max(c.brokers[id], c.snapshotAt)
}

// takeRemovals ends the collection of removals. It is called once.
func (c *metadataChanges) takeRemovals() *startup.Removals {
	c.mu.Lock()
	defer c.mu.Unlock()
	removals := c.removals
	c.removals = nil
	return removals
}
