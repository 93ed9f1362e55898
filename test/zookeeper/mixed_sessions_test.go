//go:build processes

package zookeeper

import (
	"testing"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/test/suite"
)

// A session with writes in flight moves between all servers, of both kinds and under a leader of either. With
// -baseline, that binary takes Apache's place.
func TestMixed_SessionMoves(t *testing.T) {
	other := apache
	if *suite.Baseline != "" {
		other = Baseline
	}
	for _, k := range [][2]string{{kalda, other}, {other, kalda}} {
		t.Run(k[0]+"_leads", func(t *testing.T) {
			e := NewEnsemble(t, k[0], k[0], k[1], k[1])
			e[3].Role = "observer"
			e[3].ConfigureMember(e)
			e[:3].Configure()
			e[:2].Serve()
			e.Serve()
			c := Connect(t, e, WaitLimit)
			c.Create("/n", jute.FlagEphemeral)
			epoch := c.zxid.Epoch()
			for _, from := range e {
				for _, to := range e {
					checkMove(t, c, from, to)
				}
			}
			if e.CheckDigests(); c.zxid.Epoch() != epoch {
				t.Error("the moves caused an election")
			}
		})
	}
}

// checkMove verifies that on a server of Kalda's, no write takes effect after the next connection's first read.
func checkMove(t *testing.T, c *Client, from, to *Server) {
	c.addrs = []string{from.Address()}
	suite.Eventually(t, c.Reconnect)
	for range 500 {
		c.Send(jute.OpSetData, &jute.SetDataRequest{Path: "/n", Version: -1})
	}
	_, err := c.Receive(nil)
	suite.Must(t, err)
	old := c.conn
	defer old.Close()
	c.conn, c.addrs = nil, []string{to.Address()}
	suite.Eventually(t, c.Reconnect)
	first := c.Stat("/n")
	c.CatchUp()
	if last := c.Stat("/n"); last.Czxid == 0 || to.Kind == kalda && *suite.Node == kalda && first.Version != last.Version {
		t.Errorf("from server %d to %d: read version %d, and then %+v", from.ID, to.ID, first.Version, last)
	}
}
