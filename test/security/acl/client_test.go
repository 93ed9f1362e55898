//go:build long || processes

package acl

import (
	"encoding/binary"
	"io"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/transport"
)

const patience = 3 * time.Minute

// client sends raw requests, at exactly their version, as any user.
type client struct {
	t         *testing.T
	network   transport.Network
	listeners map[string]string // the addresses of "broker" and "controller"
	conns     map[[2]string]net.Conn
	values    map[string]string // the JSON of the script's variables
}

func newClient(t *testing.T, network transport.Network, broker, controller string) *client {
	return &client{
		t: t, network: network, listeners: map[string]string{"broker": broker, "controller": controller},
		conns: map[[2]string]net.Conn{}, values: map[string]string{},
	}
}

func (c *client) ask(listener, name string, req kmsg.Request) kmsg.Response {
	c.t.Helper()
	key := [2]string{listener, name}
	if c.conns[key] == nil {
		c.eventually("a connection to the "+listener, func() bool {
			conn, err := c.network.Dial(c.t.Context(), c.listeners[listener])
			c.conns[key] = conn
			return err == nil
		})
		c.t.Cleanup(func() { _ = c.conns[key].Close() })
		c.ask(listener, name, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
		c.ask(listener, name, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00" + name + "\x00" + name)})
	}
	resp := req.ResponseKind()
	if err := roundTrip(c.conns[key], req, resp); err != nil {
		c.t.Fatalf("%s v%d to the %s as %s: %v", kmsg.NameForKey(req.Key()), req.GetVersion(), listener, name, err)
	}
	return resp
}

func roundTrip(conn net.Conn, req kmsg.Request, resp kmsg.Response) error {
	if err := conn.SetDeadline(time.Now().Add(patience)); err != nil {
		return err
	}
	if _, err := conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("c")).AppendRequest(nil, req, 1)); err != nil {
		return err
	}
	var size uint32
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
		return err
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(conn, frame); err != nil {
		return err
	}
	return peer.DecodeResponse(resp, frame[4:])
}

func (c *client) eventually(what any, ok func() bool) {
	c.t.Helper()
	for deadline := time.Now().Add(patience); !ok(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			c.t.Fatalf("still waiting for %s", what)
		}
	}
}
