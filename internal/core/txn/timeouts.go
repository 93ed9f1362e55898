package txn

import (
	"math"
	"slices"

	"github.com/kalda/kalda/internal/format/record"
)

// twoPhaseTimeout marks a transaction whose outcome an outside coordinator decides (KIP-939). Apache's
// coordinators can leave one in the log. It may be committed elsewhere already, so it never times out.
const twoPhaseTimeout = math.MaxInt32

// onTimeouts aborts the transactions that take too long, and fences whoever still works on them
// (KIP-98).
func (c *Core) onTimeouts() {
	var late []string
	c.ongoing.Scan(func(id string) bool {
		s := c.get(id)
		if s.timeout != twoPhaseTimeout && c.now.Sub(s.began).Milliseconds() > int64(s.timeout) {
			late = append(late, id)
		}
		return true
	})
	// A record that the log refuses for its size takes the later ones with it, so the largest go last.
	sizes := make(map[string]int, len(late))
	for _, id := range late {
		sizes[id] = len(id) + len(c.get(id).record(c.cfg.Level()))
	}
	slices.SortStableFunc(late, func(a, b string) int { return sizes[a] - sizes[b] })
	for _, id := range late {
		n := c.planFence(c.get(id))
		c.change(id, n)
		c.send(id, n)
	}
}

// onExpiry forgets the transactional ids that nobody used for long.
func (c *Core) onExpiry() {
	now, keep := c.now.UnixMilli(), c.cfg.Expiration.Milliseconds()
	var old []string
	c.ids.Scan(func(id string, s *state) bool {
		_, wanted := c.parked[id]
		idle := s.status == record.TxnEmpty || s.completed()
		if idle && !wanted && now-s.updated >= keep {
			old = append(old, id)
		}
		return true
	})
	for _, id := range old {
		c.change(id, nil)
	}
}
