package serve

import (
	"log/slog"
	"net"
	"testing"

	"github.com/kalda/kalda/internal/transport/porttest"
)

func TestTheDefaultPortYieldsToAServerThatIsConfiguredForIt(t *testing.T) {
	addr := porttest.Addr(t)
	wantFree := func(when string, want bool) {
		l, err := net.Listen("tcp", addr)
		if err == nil {
			l.Close()
		}
		if (err == nil) != want {
			t.Errorf("%s, binding the port gives %v", when, err)
		}
	}
	var earlier, configured, later defaultPort
	defer earlier.close()
	defer configured.close()
	defer later.close()
	ready, log := func() error { return nil }, slog.New(slog.DiscardHandler)

	earlier.open(addr, ready, log)
	wantFree("by default", false)
	configured.claim(addr)
	wantFree("after the claim", true)
	later.open(addr, ready, log)
	wantFree("after another start", true)
}
