package errorcodes

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/transport"
)

// Watch returns a network that checks every reply which its listeners send, to clients and to other nodes.
// The listeners must speak Kafka's protocol without TLS. report gets each finding, on any goroutine.
func Watch(network transport.Network, report func(error)) transport.Network {
	return watchedNetwork{network, report}
}

type watchedNetwork struct {
	transport.Network
	report func(error)
}

func (n watchedNetwork) Listen(addr string) (net.Listener, error) {
	l, err := n.Network.Listen(addr)
	if err != nil {
		return nil, err
	}
	return watchedListener{l, n.report}, nil
}

type watchedListener struct {
	net.Listener
	report func(error)
}

func (l watchedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &watchedConn{Conn: c, report: l.report}, nil
}

// watchedConn is the server's end of a connection.
type watchedConn struct {
	net.Conn
	report func(error)

	mu             sync.Mutex
	received, sent bytes.Buffer    // each holds at most one incomplete frame between calls
	unanswered     []requestHeader // the requests after the last one that was answered
}

type requestHeader struct {
	key, version  int16
	correlationID int32
}

func (c *watchedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.received.Write(b[:n])
	for frame := nextFrame(&c.received); frame != nil; frame = nextFrame(&c.received) {
		c.unanswered = append(c.unanswered, requestHeader{frame.Int16(), frame.Int16(), frame.Int32()})
	}
	return n, err
}

func (c *watchedConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sent.Write(b[:n])
	for frame := nextFrame(&c.sent); frame != nil; frame = nextFrame(&c.sent) {
		if err := c.checkReply(frame); err != nil {
			c.report(fmt.Errorf("%s to %s: %w", c.LocalAddr(), c.RemoteAddr(), err))
		}
	}
	return n, err
}

// nextFrame removes the first frame from a stream. It returns nil if that frame is incomplete.
func nextFrame(stream *bytes.Buffer) *kbin.Reader {
	const sizeBytes = 4
	if stream.Len() < sizeBytes {
		return nil
	}
	end := sizeBytes + int(binary.BigEndian.Uint32(stream.Bytes()))
	if stream.Len() < end {
		return nil
	}
	return &kbin.Reader{Src: stream.Next(end)[sizeBytes:]}
}

func (c *watchedConn) checkReply(frame *kbin.Reader) error {
	id := frame.Int32()
	i := slices.IndexFunc(c.unanswered, func(h requestHeader) bool { return h.correlationID == id })
	if i < 0 {
		return fmt.Errorf("no request waits for the reply with correlation id %d", id)
	}
	request := c.unanswered[i]
	c.unanswered = c.unanswered[i+1:] // Replies are in order, and Produce with acks=0 gets none.
	resp := kmsg.ResponseForKey(request.key)
	resp.SetVersion(request.version)
	if err := peer.DecodeResponse(resp, frame.Src); err != nil {
		return fmt.Errorf("%s v%d: %w", kmsg.NameForKey(request.key), request.version, err)
	}
	return Check(resp)
}

// halfCloser is implemented by TCP connections and by those of memnet.
type halfCloser interface {
	CloseRead() error
	CloseWrite() error
}

func (c *watchedConn) CloseRead() error { return c.Conn.(halfCloser).CloseRead() }

func (c *watchedConn) CloseWrite() error { return c.Conn.(halfCloser).CloseWrite() }
