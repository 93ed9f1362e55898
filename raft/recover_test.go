//go:build long

package raft

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
)

func TestRecoverKeepsTheSurvivingLog(t *testing.T) {
	for _, snapshotBytes := range []int64{0, 9000} {
		for survivor := 1; survivor <= 2; survivor++ {
			withCluster(t, 2, func(c *cluster) {
				lost := 3 - survivor
				c.config.SnapshotBytes = snapshotBytes
				c.start(1, 2)
				c.must(c.nodes[1].TransferLeadership(c.ctx(), 1))
				c.propose(1, numbered(500)...)
				wantError(c, c.recover(survivor), "locked")
				c.stop(1, 2)
				c.disks[lost] = vfs.NewMem()
				wantError(c, c.recover(lost), "holds no log")
				c.start(1, 2)
				time.Sleep(5 * time.Second)
				if s := c.nodes[survivor].Status(); s.LastIndex < 500 || s.LastTerm == 0 {
					c.Errorf("the survivor reports %+v", s)
				}
				c.stop(1, 2)
				wantError(c, c.recover(lost), "is empty")

				c.must(c.recover(survivor))
				c.must(c.recover(survivor))
				c.start(1, 2)
				c.must(c.nodes[survivor].AddVoter(c.ctx(), member(lost)))
				c.must(c.nodes[lost].TransferLeadership(c.ctx(), lost))
				c.propose(lost, "command 500")
				c.expect(1, numbered(501)...)
				c.expect(2, numbered(501)...)
			})
		}
	}
}
