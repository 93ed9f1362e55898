//go:build unix

package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"time"

	"github.com/kalda/kalda/raft"
)

// counter is the state of both libraries' nodes: the number of bytes applied.
type counter struct{ bytes int }

func (c *counter) Apply(_ uint64, command []byte) ([]byte, error) {
	c.bytes += len(command)
	return nil, nil
}

func (c *counter) Snapshot() func(io.Writer) error {
	bytes := c.bytes
	return func(w io.Writer) error {
		_, err := fmt.Fprint(w, bytes)
		return err
	}
}

func (c *counter) Restore(r io.Reader) error {
	_, err := fmt.Fscan(r, &c.bytes)
	return err
}

// startKalda uses the default settings.
func (c *cluster) startKalda(dir string) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var peers []raft.Peer
	var listeners [nodes]net.Listener
	for i := range listeners {
		if listeners[i], err = new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0"); err != nil {
			return err
		}
		peers = append(peers, raft.Peer{ID: i + 1, Addr: listeners[i].Addr().String()})
	}
	var node *raft.Node
	for i, p := range peers {
		cfg := raft.Config{ID: p.ID, Dir: filepath.Join(dir, fmt.Sprint(i)), Peers: peers, Listener: listeners[i]}
		if node, err = raft.Open(cfg, &counter{}); err != nil {
			return err
		}
		c.closers = append(c.closers, node.Close)
	}
	c.propose = func(command []byte) error {
		_, err := node.Propose(context.Background(), command)
		return err
	}
	return node.TransferLeadership(ctx, node.Status().ID)
}
