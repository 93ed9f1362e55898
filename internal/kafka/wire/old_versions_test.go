package wire

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/security/sasl"
	"github.com/kalda/kalda/internal/transport/memnet"
)

// fixedOldClients passes on each observation as the user and the request.
type fixedOldClients struct {
	served   bool
	observed chan string
}

func newOldClients(served bool) fixedOldClients {
	return fixedOldClients{served, make(chan string, 10)}
}

func (o fixedOldClients) Served() bool { return o.served }

func (o fixedOldClients) Observe(c *Conn, _, request string) {
	o.observed <- c.Principal.Name + ": " + request
}

func TestOldVersions_AreObservedOnceAnInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, old := startServer(t, Config{Network: memnet.New().Host("h")}), newOldClients(true)
		f.served.WithOldVersions(old)
		c := f.dial()
		_ = c.SetDeadline(time.Time{})
		wantAfter := func(version int16, observations int) {
			t.Helper()
			c.send(frame(0, version, 1, nil))
			synctest.Wait()
			if len(old.observed) != observations {
				t.Errorf("%d observations, want %d", len(old.observed), observations)
			}
		}
		wantAfter(3, 0)
		wantAfter(2, 1)
		wantAfter(2, 1)
		time.Sleep(observeInterval)
		wantAfter(2, 2)
		time.Sleep(observeInterval)
		wantAfter(-1, 2)
	})
}

func TestOldVersions_NeedALogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		plain := sasl.Mechanism{Name: "PLAIN", Start: sasl.Passwords{}.Start}
		f := startSecured(t, Config{Network: memnet.New().Host("h")}, &Security{Mechanisms: []sasl.Mechanism{plain}})
		old := newOldClients(true)
		f.served.WithOldVersions(old)
		c := f.dial()
		c.send(frame(0, 2, 1, nil))
		if reply, _ := io.ReadAll(c); len(reply) > 0 || len(old.observed) > 0 {
			t.Errorf("Produce v2 before the login got %q, and %d observations; want no reply and none", reply, len(old.observed))
		}
	})
}
