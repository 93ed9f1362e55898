//go:build long

package tool

import (
	"context"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/platform"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/transport"
)

// refusingNetwork refuses all connections without touching a socket.
type refusingNetwork struct{ transport.Network }

func (refusingNetwork) Dial(context.Context, string) (net.Conn, error) {
	return nil, &net.OpError{Op: "dial", Net: "tcp", Err: platform.ErrConnRefused}
}

// On virtual time, the refusals are reported before any time passes, and the tools then keep trying.
func TestTools_ReportARefusalAtOnce(t *testing.T) {
	const servers = " --bootstrap-server 127.0.0.1:1,127.0.0.1:2"
	both := []string{"127.0.0.1:1", "127.0.0.1:2"}
	_, _ = net.LookupHost("localhost") // The resolver's state must not belong to a bubble.
	for line, c := range map[string]struct {
		addresses []string
		triesFor  time.Duration
	}{
		"topics --list" + servers:              {both, time.Minute},
		"console-producer --topic t" + servers: {both, time.Hour}, // Its input is silent for that long.
		"produce t x":                          {[]string{"localhost:9092"}, 10 * time.Second},
		"consume t":                            {[]string{"localhost:9092"}, 10 * time.Second},
		"consume t --command-property bootstrap.servers=127.0.0.1:1": {both[:1], 10 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			var errs lockedText
			var tool sync.WaitGroup
			in, keyboard := io.Pipe()
			defer time.AfterFunc(time.Hour, func() { keyboard.Close() }).Stop()
			began, code := time.Now(), 0
			tool.Go(func() {
				env := &cli.Env{In: in, Out: io.Discard, Err: &errs, Getenv: noVariables, Network: refusingNetwork{}}
				code = Dispatch(env, strings.Fields("kalda "+line))
			})
			synctest.Wait()
			for _, address := range c.addresses {
				want := "(" + address + ") could not be established. Node may not be available. Cause: connection refused."
				if !strings.Contains(errs.String(), want) {
					t.Errorf("%s says %q", line, &errs)
				}
			}
			tool.Wait()
			if took := time.Since(began); took < c.triesFor || took > 2*c.triesFor || code != 1 && c.triesFor < time.Hour {
				t.Errorf("%s ends with %d after %v", line, code, took)
			}
		})
	}
}
