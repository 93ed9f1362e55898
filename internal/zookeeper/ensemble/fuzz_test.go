package ensemble

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
)

// FuzzConn sends arbitrary bytes to a server, after a handshake or in place of it. The server must close the
// connection and keep serving other clients.
func FuzzConn(f *testing.F) {
	s := serve(f, "minSessionTimeout=100", "maxClientCnxns=0")
	f.Add(true, requestFrame(1, jute.OpCreate, createOf("/a", "x", 0)))
	f.Add(true, requestFrame(2, jute.OpMulti, &jute.MultiRequest{Ops: []jute.Op{
		{Type: jute.OpCheck, Body: &jute.PathVersion{Path: "/a", Version: -1}},
		{Type: jute.OpSetData, Body: &jute.SetDataRequest{Path: "/a", Version: -1}},
	}}))
	f.Add(true, append(requestFrame(3, jute.OpGetData, &jute.PathWatch{Path: "/a", Watch: true}), 0, 0, 0, 8))
	f.Add(true, requestFrame(-8, jute.OpSetWatches2, &jute.SetWatches{
		Version2: true, Data: []string{"/b"}, Persistent: []string{"/"},
	}))
	f.Add(false, []byte("mntr"))
	f.Add(false, []byte{0, 0, 0, 45, 0, 0})
	f.Fuzz(func(t *testing.T, greeted bool, b []byte) {
		nc, err := net.Dial("tcp", s.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		if greeted {
			b = append(frameOf((&jute.ConnectRequest{Timeout: 200}).Append(nil)), b...)
		}
		if _, err := nc.Write(b); err != nil {
			return // The server closed the connection before all bytes were sent.
		}
		_ = nc.(*net.TCPConn).CloseWrite()
		_ = nc.SetReadDeadline(time.Now().Add(testTimeout))
		if _, err := io.Copy(io.Discard, nc); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Error("the connection stays open")
		}
		other := open(t, s)
		defer other.must(jute.OpCloseSession, nil, nil)
		if h := other.call(jute.OpExists, &jute.PathWatch{Path: "/zookeeper"}, nil); h.Err != jute.OK {
			t.Error(h)
		}
	})
}
