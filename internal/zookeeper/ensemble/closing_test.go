package ensemble

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
)

// The session is over, so its expiry cannot end the connection.
func TestCloseSession_BehindUnreadReplies(t *testing.T) {
	const timeout, reads = 2 * time.Second, 9
	for _, c := range []struct {
		name, config string
		slowReader   bool
	}{
		{"dead client", "", false},
		{"dead client of a local session", "localSessionsEnabled=true", false},
		{"slow client", "", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			withCluster(t, 3, c.config, func(t *testing.T, cluster *cluster) {
				m, _ := cluster.settle()
				s, _ := m.connect(jute.ConnectRequest{Timeout: int32(timeout.Milliseconds())})
				s.create("/large", string(make([]byte, 100_000)), 0)
				for range reads {
					s.send(jute.OpGetData, &jute.PathWatch{Path: "/large"})
				}
				last := s.send(jute.OpCloseSession, nil)
				for xid := last - reads; c.slowReader && xid <= last; xid++ {
					time.Sleep(timeout * 3 / 4)
					if h, _ := s.reply(); h.Xid != xid || h.Err != jute.OK {
						t.Fatalf("reply %d is %+v", xid, h)
					}
				}
				time.Sleep(5 * timeout)
				if n := m.conns.count(); n != 0 {
					t.Errorf("%d connections are open", n)
				}
			})
		})
	}
}
