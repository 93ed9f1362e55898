package vfs

import (
	"maps"
	"math/rand/v2"
	"slices"
)

// AfterPowerLoss returns a new file system with what a power loss at this moment could leave on the disk. It
// does not change m. Everything that was synced survives, and seed decides about the rest:
//
//   - With seed 0, all of it is lost.
//   - With seed 1, all of it survives.
//   - With any other seed, each directory keeps a random prefix of its changes. Each write to a file is kept,
//     lost or torn at random. A lost write leaves zeros if a later one is kept.
func (m *Mem) AfterPowerLoss(seed uint64) *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := &powerLoss{seed: seed, rnd: rand.New(rand.NewPCG(seed, 0)), clones: map[*node]*node{}}
	return &Mem{root: c.clone(m.root), locks: map[string]bool{}, now: m.now, boot: m.boot + 1, limit: m.limit}
}

// AfterKill returns a new file system with what killing all processes would leave: everything that was
// written, whether or not it was synced.
func (m *Mem) AfterKill() *Mem {
	c := m.AfterPowerLoss(1)
	c.boot = m.boot
	return c
}

// powerLoss builds the file system that survives a power loss.
type powerLoss struct {
	seed   uint64
	rnd    *rand.Rand
	clones map[*node]*node // the clone of each node, since a file may survive under two names
}

// survivingCount returns how many of n ordered changes survive.
func (c *powerLoss) survivingCount(n int) int {
	switch c.seed {
	case 0:
		return 0
	case 1:
		return n
	}
	return c.rnd.IntN(n + 1)
}

func (c *powerLoss) clone(n *node) *node {
	if copied := c.clones[n]; copied != nil {
		return copied
	}
	copied := &node{mode: n.mode, mtime: n.mtime}
	c.clones[n] = copied
	if n.entries == nil {
		copied.data = c.survivingContent(n)
		copied.syncedData = slices.Clone(copied.data)
		return copied
	}
	entries := maps.Clone(n.syncedEntries)
	for _, e := range n.unsyncedEdits[:c.survivingCount(len(n.unsyncedEdits))] {
		applyEdit(entries, e)
	}
	copied.entries = map[string]*node{}
	for _, name := range slices.Sorted(maps.Keys(entries)) { // Sorting keeps the result the same for a seed.
		copied.entries[name] = c.clone(entries[name])
	}
	copied.syncedEntries = maps.Clone(copied.entries)
	return copied
}

func (c *powerLoss) survivingContent(n *node) []byte {
	b := slices.Clone(n.syncedData)
	for _, w := range n.unsyncedWrites {
		switch {
		case c.seed == 0:
			continue
		case c.seed == 1:
		case c.rnd.IntN(3) == 0:
			continue
		case len(w.data) > 1 && c.rnd.IntN(3) == 0:
			w.data = w.data[:c.rnd.IntN(len(w.data))]
		}
		b = applyWrite(b, w)
	}
	return b
}
