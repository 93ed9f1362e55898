//go:build long

package ensemble

import (
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
)

// While the sessions of a lost rack are closed, each write of a live client waits for one batch of them only.
func TestExpiry_ManySessionsGoInBatches(t *testing.T) {
	const sessions, each = 60, 500
	withCluster(t, 3, "", func(t *testing.T, c *cluster) {
		leader, followers := c.settle()
		live := leader.session()
		live.create("/svc", "", 0)
		multi := &jute.MultiRequest{}
		for range each {
			create := createOf("/svc/", "", jute.FlagEphemeralSequential)
			multi.Ops = append(multi.Ops, jute.Op{Type: jute.OpCreate, Body: create})
		}
		var rack []*client
		for range sessions {
			s, _ := leader.connect(jute.ConnectRequest{Timeout: 5000})
			s.must(jute.OpMulti, multi, nil)
			rack = append(rack, s)
		}
		for _, s := range rack { // All are heard at the same time.
			s.write(requestFrame(jute.XidPing, jute.OpPing, nil))
		}
		time.Sleep(5 * time.Second)
		for left := int32(sessions * each); left > 0; {
			var r jute.StatResponse
			live.must(jute.OpSetData, setOf("/svc", 1), &r)
			if gone := left - r.Stat.NumChildren; gone > 2*(maxTurnWork+each) { // One is applied between the writes.
				t.Fatalf("%d znodes were deleted between two writes", gone)
			}
			left = r.Stat.NumChildren
		}
		if now, _ := c.settle(); now != leader || followers[0].View().SessionCount() != 1 {
			t.Errorf("%s leads, and %d sessions are left", now.name, followers[0].View().SessionCount())
		}
	})
}

// Each closeSession names its session's znodes, and together they exceed a link's queue.
func TestExpiry_BatchFitsIntoALinksQueue(t *testing.T) {
	withCluster(t, 3, "kalda.maxQuorumQueueBytes=16777216", func(t *testing.T, c *cluster) {
		leader, _ := c.settle()
		nodes := leader.View().NodeCount()
		for range 24 {
			s, _ := leader.connect(jute.ConnectRequest{Timeout: 5000})
			s.create("/"+strings.Repeat("x", 900_000), "", jute.FlagEphemeralSequential)
		}
		time.Sleep(20 * time.Second)
		now, _ := c.settle()
		if v := now.View(); v.NodeCount() != nodes || v.Zxid().Epoch() != 1 {
			t.Errorf("%d znodes are left at %v, want none in the first epoch", v.NodeCount()-nodes, v.Zxid())
		}
	})
}

// The paths of one session's znodes exceed jute.maxbuffer and a link's queue.
func TestExpiry_SessionLargerThanAnyRequest(t *testing.T) {
	withCluster(t, 3, "kalda.maxQuorumQueueBytes=16777216", func(t *testing.T, c *cluster) {
		leader, _ := c.settle()
		s, _ := leader.connect(jute.ConnectRequest{Timeout: 5000})
		nodes := leader.View().NodeCount()
		for range 180 {
			s.create("/"+strings.Repeat("x", 100_000), "", jute.FlagEphemeralSequential)
		}
		time.Sleep(10 * time.Second)
		if now, _ := c.settle(); now != leader || now.View().Zxid().Epoch() != 1 || now.View().NodeCount() != nodes {
			t.Errorf("%s leads at %v, with %d znodes", now.name, now.View().Zxid(), now.View().NodeCount())
		}
		c.powerOff(c.members...)
		for _, m := range c.members {
			m.start()
		}
		if now, _ := c.settle(); now.View().NodeCount() != nodes {
			t.Errorf("after a restart there are %d znodes", now.View().NodeCount())
		}
	})
}
