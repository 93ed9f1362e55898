package zkdiff

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/testing/zkwire"
)

// server is one of the servers that are compared.
type server struct {
	addr     string
	sessions []jute.SessionID // in the order of creation, which is the same on both
	began    int64            // ms
}

// client is a connection with a session.
type client struct {
	s        *server
	conn     *zkwire.Conn
	session  jute.SessionID
	password []byte
}

const patience = 20 * time.Second

// connect opens a new session, or resumes that of an old client.
func (s *server) connect(old *client) (*client, error) {
	hello := jute.ConnectRequest{Timeout: 600_000, Password: make([]byte, 16), HasReadOnly: true}
	if old != nil {
		hello.SessionID, hello.Password = old.session, old.password
	}
	conn, response, err := zkwire.Connect(s.addr, &hello, patience)
	if err != nil {
		return nil, err
	}
	if old == nil {
		s.sessions = append(s.sessions, response.SessionID)
	}
	return &client{s: s, conn: conn, session: response.SessionID, password: response.Password}, nil
}

// readUntilPing returns everything that arrives before the answer to a ping, or before the server closes the
// connection. A client that leaves or is disconnected sends no ping, because that might or might not be
// answered.
func (c *client) readUntilPing(ops map[int32]jute.OpCode, leaves bool) (out []string, open bool) {
	if !leaves {
		c.conn.Send(zkwire.AppendRequest(nil, jute.XidPing, jute.OpPing, nil), patience)
	}
	for {
		b, err := c.conn.Receive()
		if e := net.Error(nil); errors.As(err, &e) && e.Timeout() {
			return append(out, "silence"), false
		}
		if err != nil {
			return append(out, "end"), false
		}
		var h jute.ReplyHeader
		d := jute.NewDecoder(b, 0)
		h.Decode(d)
		body := sorted(ops[h.Xid], d.Rest())
		out = append(out, fmt.Sprintf("xid %d zxid %v err %d %s", h.Xid, h.Zxid, h.Err, c.s.normalize(body)))
		if h.Xid == jute.XidPing {
			return out, true
		}
	}
}

// sorted returns a reply's body with its lists of names sorted.
func sorted(op jute.OpCode, b []byte) []byte {
	d := jute.NewDecoder(b, 0)
	switch op {
	case jute.OpGetChildren, jute.OpGetChildren2, jute.OpGetEphemerals:
		names := d.Strings()
		if d.Err() != nil {
			return b
		}
		slices.Sort(names)
		return append(jute.AppendStrings(nil, names), d.Rest()...)
	case jute.OpWhoAmI:
		var r jute.WhoAmIResponse
		r.Decode(d)
		if d.Err() != nil {
			return b
		}
		slices.SortFunc(r.Clients, func(a, b jute.ClientInfo) int {
			return strings.Compare(a.Scheme+" "+a.User, b.Scheme+" "+b.User)
		})
		return r.Append(nil)
	case jute.OpMultiRead:
		var r jute.MultiResponse
		r.Decode(d)
		if d.Err() != nil {
			return b
		}
		for i := range r.Results {
			slices.Sort(r.Results[i].Children)
		}
		return r.Append(nil)
	}
	return b
}

// normalize prints bytes with their times and session ids masked.
func (s *server) normalize(b []byte) string {
	var out strings.Builder
	end := time.Now().Add(time.Second).UnixMilli()
	for i := 0; i < len(b); {
		if n := s.sessionAt(b, i); n >= 0 {
			fmt.Fprintf(&out, "<session %d>", n)
			i += 8
			continue
		}
		if i+8 <= len(b) {
			v := int64(binary.BigEndian.Uint64(b[i:]))
			if v >= s.began && v <= end && !s.sessionNear(b, i) {
				out.WriteString("<now>")
				i += 8
				continue
			}
		}
		if b[i] > ' ' && b[i] < 0x7f {
			out.WriteByte(b[i])
		} else {
			fmt.Fprintf(&out, "\\%02x", b[i])
		}
		i++
	}
	return out.String()
}

// sessionAt returns the index of the session whose id begins at that position, or -1.
func (s *server) sessionAt(b []byte, i int) int {
	if i+8 > len(b) {
		return -1
	}
	return slices.Index(s.sessions, jute.SessionID(binary.BigEndian.Uint64(b[i:])))
}

// sessionNear reports whether a session id begins within what looks like a time. Session ids are made from
// times.
func (s *server) sessionNear(b []byte, i int) bool {
	for k := i + 1; k < i+8; k++ {
		if s.sessionAt(b, k) >= 0 {
			return true
		}
	}
	return false
}
