//go:build long

package ensemble_test

import (
	"encoding/binary"
	"net"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/jute"
)

// An invalid handshake ends the connection without a reply.
func TestBadHandshakes(t *testing.T) {
	s := serveOnFS(t, vfs.NewMem(), "-Dzookeeper.nio.sessionlessCnxnTimeout=300")
	whole := (&jute.ConnectRequest{Timeout: 9000, Password: make([]byte, 16)}).Append(nil)
	frame := func(b []byte) []byte { return append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...) }
	ahead := (&jute.ConnectRequest{Timeout: 9000, Password: make([]byte, 16), LastZxidSeen: 1 << 40}).Append(nil)
	for name, b := range map[string][]byte{
		"HTTP":                          []byte("GET / HTTP/1.1\r\n\r\n"),
		"a negative length":             {0xff, 0xff, 0xff, 0xff, 1, 2, 3},
		"a huge length":                 {0x7f, 0xff, 0xff, 0xff},
		"one byte more than is allowed": {0, 0x10, 0, 0},
		"an empty frame":                frame(nil),
		"a short frame":                 frame(whole[:20]),
		"a password beyond the frame":   frame(append(whole[:24:24], 0x7f, 0, 0, 0)),
		"a negative password length":    frame(append(whole[:24:24], 0x80, 0, 0, 0)),
		"half a frame, then nothing":    frame(whole)[:30],
		"three bytes":                   []byte("ruo"),
		"nothing":                       nil,
		"a zxid ahead of the server":    frame(ahead),
		"an unknown four-letter word":   []byte("okay"),
	} {
		nc, err := net.Dial("tcp", s.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := nc.Write(b); err != nil {
			t.Fatal(err)
		}
		if err := expectClosed(nc); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		nc.Close()
	}
	// On a busy machine, a valid handshake can miss the short timeout too, so it is repeated.
	for end := time.Now().Add(testTimeout); ; {
		c, err := dial(s.Addr().String(), nil)
		if c.close(); err == nil {
			break
		}
		if time.Now().After(end) {
			t.Fatal("the server no longer accepts sessions:", err)
		}
	}
}
