package main

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/peer"
)

// Indexes of the arrays that hold one value for each node.
const (
	apache = 0
	kalda  = 1
)

var nodeNames = [2]string{"Apache", "Kalda"}

const (
	clientID = "c"
	// replyTimeout only keeps a run from hanging. A parked request has none.
	replyTimeout = 3 * time.Minute
)

// client is one worker's connections to one node.
type client struct {
	address string
	barrier string // the name under which awaitMetadata stores its counter
	idle    []*connection
}

type connection struct {
	net.Conn
	reader *bufio.Reader
}

func (r *run) newClients(worker int) (nodes [2]*client) {
	for i, address := range r.addresses {
		nodes[i] = &client{address: address, barrier: fmt.Sprint("barrier-", r.nonce, "-", worker)}
	}
	return nodes
}

// take returns an idle connection. A new one has had a round trip, so the node is already reading from it.
func (c *client) take() (*connection, error) {
	if n := len(c.idle); n > 0 {
		conn := c.idle[n-1]
		c.idle = c.idle[:n-1]
		return conn, nil
	}
	socket, err := net.Dial("tcp", c.address)
	if err != nil {
		return nil, err
	}
	conn, hello := &connection{socket, bufio.NewReader(socket)}, &kmsg.ApiVersionsRequest{}
	if err = conn.send(clientID, hello); err == nil {
		_, err = conn.receive(hello)
	}
	if err != nil {
		return nil, errors.Join(err, socket.Close())
	}
	return conn, nil
}

func (c *client) release(conn *connection) { c.idle = append(c.idle, conn) }

func (c *client) close() {
	for _, conn := range c.idle {
		conn.Close()
	}
	c.idle = nil
}

// ask makes one round trip, without symbols.
func (c *client) ask(req kmsg.Request) (kmsg.Response, error) {
	conn, err := c.take()
	if err != nil {
		return nil, err
	}
	var resp kmsg.Response
	if err = conn.send(clientID, req); err == nil {
		resp, err = conn.receive(req)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", kmsg.NameForKey(req.Key()), err), conn.Close())
	}
	c.release(conn)
	return resp, nil
}

func (c *connection) send(client string, requests ...kmsg.Request) error {
	var frames []byte
	for _, req := range requests {
		frames = append(frames, kmsg.NewRequestFormatter(kmsg.FormatterClientID(client)).AppendRequest(nil, req, 1)...)
	}
	if err := c.SetDeadline(time.Now().Add(replyTimeout)); err != nil {
		return err
	}
	_, err := c.Write(frames)
	return err
}

// errClosed is a node's way to refuse a request that it cannot answer. It is compared like a reply.
var errClosed = errors.New("connection closed")

func (c *connection) receive(req kmsg.Request) (kmsg.Response, error) {
	var size uint32
	if err := binary.Read(c.reader, binary.BigEndian, &size); err != nil {
		if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
			return nil, errClosed
		}
		return nil, err
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(c.reader, frame); err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	return resp, peer.DecodeResponse(resp, frame[4:])
}
