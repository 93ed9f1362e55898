//go:build unix

package main

import (
	"errors"
	"fmt"
	"io"
	"time"
)

// snapshotMiB is the padding of a snapshot in the row that copies one.
const snapshotMiB = 128

// counter is the state of both libraries' nodes: the number of bytes applied.
type counter struct {
	bytes    int
	restored chan struct{} // If it has room, it is signaled after a Restore.
}

func (c *counter) Apply(_ uint64, command []byte) ([]byte, error) {
	c.bytes += len(command)
	return nil, nil
}

func (c *counter) Snapshot() func(io.Writer) error {
	bytes := c.bytes
	return func(w io.Writer) error {
		_, err := fmt.Fprintln(w, bytes)
		if !copiesSnapshot() {
			return err
		}
		padding := make([]byte, 1<<20)
		for i := 0; i < snapshotMiB && err == nil; i++ {
			_, err = w.Write(padding)
		}
		return err
	}
}

func (c *counter) Restore(r io.Reader) error {
	_, errCount := fmt.Fscan(r, &c.bytes)
	_, errPadding := io.Copy(io.Discard, r)
	select {
	case c.restored <- struct{}{}:
	default:
	}
	return errors.Join(errCount, errPadding)
}

func copiesSnapshot() bool { return *proposers == 0 }

// measureSnapshot times a new node from its start until it has restored the leader's snapshot.
func (c *cluster) measureSnapshot() (result, error) {
	if err := errors.Join(c.propose(make([]byte, snapshotTrigger)), c.takeSnapshot()); err != nil {
		return nil, err
	}
	state, began := &counter{restored: make(chan struct{}, 1)}, time.Now()
	if err := c.addNonVoter(state); err != nil {
		return nil, err
	}
	select {
	case <-state.restored:
		return result{"copy": float64(snapshotMiB<<20) / 1e6 / time.Since(began).Seconds()}, nil
	case <-time.After(5 * time.Minute):
		return nil, errors.New("the new node got no snapshot")
	}
}
