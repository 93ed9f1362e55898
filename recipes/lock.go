package recipes

import (
	"context"
	"path"
	"slices"
	"strings"
)

// The labels in the names of Curator's znodes, which it needs in order to sort ours among its own.
const (
	labelLock  = "lock-"
	labelRead  = "__READ__"
	labelWrite = "__WRIT__"
	labelLatch = "latch-"
)

// Lock waits for the exclusive lock at path. Contenders get it in the order of their arrival. It is not
// reentrant: two calls on one client exclude each other. It shares a path with Curator's InterProcessMutex.
func (c *Client) Lock(ctx context.Context, path string) (*Lease, error) {
	return c.acquire(ctx, contender{name: "lock", path: path, label: labelLock})
}

// TryLock is [Client.Lock], but returns [ErrLocked] instead of waiting for another contender.
func (c *Client) TryLock(ctx context.Context, path string) (*Lease, error) {
	op := operation{name: "lock", path: path}
	return c.acquire(ctx, contender{operation: op, label: labelLock, noWait: true})
}

// ReadLock waits for shared access to the read-write lock at path. A reader waits for the writers that
// arrived before it, so neither side starves. It shares a path with Curator's InterProcessReadWriteLock.
func (c *Client) ReadLock(ctx context.Context, path string) (*Lease, error) {
	return c.acquire(ctx, contender{name: "read-lock", path: path, label: labelRead})
}

// WriteLock waits for exclusive access to the read-write lock at path. A read lock cannot be upgraded:
// release it first.
func (c *Client) WriteLock(ctx context.Context, path string) (*Lease, error) {
	return c.acquire(ctx, contender{name: "write-lock", path: path, label: labelWrite})
}

// contender is a request for a lock or a leadership.
type contender struct {
	operation
	label    string
	noWait   bool
	progress func(own, ahead string)
}

func (c *Client) acquire(ctx context.Context, want contender) (lease *Lease, err error) {
	err = c.run(ctx, want.operation, func(s *session) error {
		t, err := s.contend(ctx, want)
		if err == nil {
			lease, err = newLease(ctx, t)
		}
		return err
	})
	return lease, err
}

// contend takes a ticket and returns it when its turn has come.
func (s *session) contend(ctx context.Context, want contender) (*ticket, error) {
	t, err := s.newTicket(ctx, want.path, want.label, want.data)
	if err != nil {
		return nil, err
	}
	if err := s.awaitTurn(ctx, want, path.Base(t.path)); err != nil {
		_ = t.remove(ctx) // It continues in the background if ctx has ended.
		return nil, err
	}
	return t, nil
}

func (s *session) awaitTurn(ctx context.Context, want contender, own string) error {
	for {
		line, err := s.sequentialChildren(ctx, want.path)
		if err != nil {
			return err
		}
		position := slices.Index(line, own)
		if position < 0 {
			return errDeleted
		}
		ahead := lastConflict(line[:position], own)
		if want.progress != nil {
			want.progress(own, ahead)
		}
		switch {
		case ahead == "":
			return nil
		case want.noWait:
			return ErrLocked
		}
		if err := s.awaitDeletion(ctx, want.path+"/"+ahead); err != nil {
			return err
		}
	}
}

// lastConflict returns the last of the earlier tickets that excludes own, or "". Only readers share.
func lastConflict(earlier []string, own string) string {
	for _, name := range slices.Backward(earlier) {
		if !strings.Contains(own, labelRead) || !strings.Contains(name, labelRead) {
			return name
		}
	}
	return ""
}
