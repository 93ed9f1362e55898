package peer

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/transport/memnet"
)

// droppedConn loses what is written, like a connection that a firewall has forgotten.
type droppedConn struct{ net.Conn }

// droppedConn discards what is written, like a connection that a firewall has dropped silently.
func (droppedConn) Write(b []byte) (int, error) { return len(b), nil }

func TestAnIdleConnectionIsReplacedOnlyIfItWasDropped(t *testing.T) {
	for _, dropped := range []bool{false, true} {
		withClient(t, Config{CheckIdle: true}, func(t *testing.T, c *Client, _ *memnet.Network) {
			if err := heartbeat(t, c); err != nil {
				t.Fatal(err)
			}
			first := c.conn
			if dropped {
				first.socket = droppedConn{first.socket}
			}
			time.Sleep(time.Minute)
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			_, err := c.Call(ctx, kmsg.NewPtrBrokerHeartbeatRequest())
			if dropped && errors.Is(err, ErrIdleConnDropped) {
				err = heartbeat(t, c)
			}
			if replaced := c.conn != first; err != nil || replaced != dropped {
				t.Errorf("dropped %t: replaced %t, %v", dropped, replaced, err)
			}
		})
	}
}
