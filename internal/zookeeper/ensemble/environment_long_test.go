//go:build long

package ensemble

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
)

// Writes take half of the link, so those made during the snapshot need more than syncLimit to follow it.
func TestEnsemble_SlowSnapshotUnderWrites(t *testing.T) {
	for _, config := range []string{"", observerLine(1)} {
		withCluster(t, 3, config+"\ncommitLogCount=1", func(t *testing.T, c *cluster) {
			leader, _ := c.settle()
			joiner, s := c.members[0], leader.session()
			joiner.crash()
			for range 40 {
				s.create("/n", strings.Repeat("x", 100_000), jute.FlagPersistentSequential)
			}
			joiner.sockets.toLeader = func(nc net.Conn) net.Conn { return slowConn{nc} }
			before := leader.metrics.SnapSyncs.Load()
			joiner.start()
			for range 250 {
				s.must(jute.OpSetData, &jute.SetDataRequest{Path: "/", Data: make([]byte, 20_000), Version: -1}, nil)
				time.Sleep(100 * time.Millisecond)
			}
			if n := leader.metrics.SnapSyncs.Load() - before; n != 1 || !joiner.inQuorum() {
				t.Errorf("after %d transfers, the server has joined: %v", n, joiner.inQuorum())
			}
		})
	}
}
