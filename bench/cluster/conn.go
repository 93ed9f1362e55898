//go:build linux

package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/bench/batches"
)

// conn speaks the bare protocol. The load shares the processors with the servers, so it sends requests that
// were encoded beforehand: a client library would be the bottleneck.
type conn struct {
	net.Conn
	reader *bufio.Reader
	frame  []byte
}

// dial opens a connection that closes when ctx ends.
func (n *node) dial(ctx context.Context) (*conn, error) {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", n.addr)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { c.Close() })
	stream := c
	if n.tls != nil {
		stream = tls.Client(c, n.tls)
	}
	opened := &conn{Conn: stream, reader: bufio.NewReader(stream)}
	if n.login == nil {
		return opened, nil
	}
	return opened, opened.logIn(ctx, n.login)
}

// call makes one request on a connection of its own.
func (n *node) call(ctx context.Context, req kmsg.Request, resp kmsg.Response) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	c, err := n.dial(ctx)
	if err != nil {
		return err
	}
	return c.call(req, resp)
}

func (c *conn) call(req kmsg.Request, resp kmsg.Response) error {
	if _, err := c.Write(encode(req)); err != nil {
		return err
	}
	body, err := c.readReply()
	if err != nil {
		return err
	}
	if req.IsFlexible() {
		kmsg.SkipTags(&body)
	}
	resp.SetVersion(req.GetVersion())
	return resp.ReadFrom(body.Src)
}

// readReply returns what follows the correlation id. It is valid until the next call.
func (c *conn) readReply() (kbin.Reader, error) {
	head, err := c.reader.Peek(4)
	if err != nil {
		return kbin.Reader{}, err
	}
	size := 4 + int(binary.BigEndian.Uint32(head))
	if size < 8 || size > 100<<20 {
		return kbin.Reader{}, fmt.Errorf("reply of %d bytes", size)
	}
	c.frame = slices.Grow(c.frame[:0], size)[:size]
	_, err = io.ReadFull(c.reader, c.frame)
	return kbin.Reader{Src: c.frame[8:]}, err
}

// produce sends an encoded produceRequest for one partition and reads the oldest outstanding reply.
func (c *conn) produce(request []byte) error {
	if _, err := c.Write(request); err != nil {
		return err
	}
	r, err := c.readReply()
	if err != nil {
		return err
	}
	r.Int32()        // topics
	r.UnsafeString() // name
	r.Int32()        // partitions
	r.Int32()        // index
	if err := kerr.ErrorForCode(r.Int16()); err != nil {
		return err
	}
	return r.Complete()
}

func encode(req kmsg.Request) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("bench")).AppendRequest(nil, req, 0)
}

// produceRequest writes the same batch to each of the partitions, with acks=all.
func produceRequest(topic string, batch []byte, partitions ...int32) *kmsg.ProduceRequest {
	t := kmsg.ProduceRequestTopic{Topic: topic}
	for _, p := range partitions {
		t.Partitions = append(t.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: batch})
	}
	return &kmsg.ProduceRequest{Version: 8, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{t}}
}

// encodeBatch makes an uncompressed batch of count records with the same value.
func encodeBatch(count int, value []byte) []byte {
	return batches.Seal(batches.New(slices.Repeat([][]byte{value}, count)))
}

func randomValue(size int) []byte {
	value := make([]byte, size)
	_, _ = rand.Read(value) // it never fails
	return value
}
