package recipes

import (
	"context"
	"errors"
	"iter"
	"reflect"

	"github.com/go-zookeeper/zk"
)

type watchKind int

const (
	watchData     watchKind = iota // an existing znode changes or is deleted
	watchChildren                  // an existing znode gains or loses a child, or is deleted
	watchCreation                  // a missing znode is created
)

type watchKey struct {
	path string
	kind watchKind
}

// watch tells when to read a znode again. Set it before the read.
type watch struct {
	fired <-chan zk.Event // zk.Conn closes it after the event, which wakes all who share it
	// zk.Conn restores its watches concurrently with new requests, so it can miss a change made during an
	// outage.
	reconnected <-chan struct{}
}

// watch sets a watch, or returns zk.ErrNoNode. Callers share one that is already set, because zk.Conn cannot
// remove a watch and would keep one for each call that was cancelled.
func (s *session) watch(ctx context.Context, path string, kind watchKind) (watch, error) {
	key := watchKey{path, kind}
	s.mu.Lock()
	existing, reconnected := s.watches[key], s.reconnected
	s.mu.Unlock()
	if existing != nil && !hasFired(existing) {
		return watch{existing, reconnected}, nil
	}
	fired, err := fetch(ctx, s, func() (<-chan zk.Event, error) { return s.setWatch(key) })
	return watch{fired, reconnected}, err
}

func (s *session) setWatch(key watchKey) (event <-chan zk.Event, err error) {
	var created bool
	switch key.kind {
	case watchData:
		_, _, event, err = s.conn.GetW(key.path)
	case watchChildren:
		_, _, event, err = s.conn.ChildrenW(key.path)
	case watchCreation:
		created, _, event, err = s.conn.ExistsW(key.path)
	}
	if err != nil || created {
		fired := make(chan zk.Event)
		close(fired)
		return fired, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !hasFired(event) {
		s.watches[key] = event
	}
	return event, nil
}

func hasFired(event <-chan zk.Event) bool {
	select {
	case <-event:
		return true
	default:
		return false
	}
}

// forgetWatches drops the watches that an event fires.
func (s *session) forgetWatches(e zk.Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.Type != zk.EventNodeChildrenChanged {
		delete(s.watches, watchKey{e.Path, watchData})
		delete(s.watches, watchKey{e.Path, watchCreation})
	}
	if e.Type == zk.EventNodeChildrenChanged || e.Type == zk.EventNodeDeleted {
		delete(s.watches, watchKey{e.Path, watchChildren})
	}
}

// watchOrCreation is watch for a znode that may not exist yet.
func (s *session) watchOrCreation(ctx context.Context, path string, kind watchKind) (watch, error) {
	w, err := s.watch(ctx, path, kind)
	if errors.Is(err, zk.ErrNoNode) {
		return s.watch(ctx, path, watchCreation)
	}
	return w, err
}

// await waits for a watch, or for one of two.
func (s *session) await(ctx context.Context, w watch, other <-chan zk.Event) error {
	select {
	case <-w.fired:
	case <-w.reconnected:
	case <-other:
	case <-ctx.Done():
		return ctx.Err()
	case <-s.ctx.Done():
	}
	return context.Cause(s.ctx)
}

func (s *session) awaitDeletion(ctx context.Context, path string) error {
	for {
		w, err := s.watch(ctx, path, watchData)
		if err == nil {
			err = s.await(ctx, w, nil)
		}
		if err != nil {
			return ignore(err, zk.ErrNoNode)
		}
	}
}

// observe yields what read returns, now and whenever it has changed. It ends after yielding an error.
func observe[T any](
	ctx context.Context, c *Client, op operation, read func(*session) (T, watch, error),
) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var last *T
		err := c.run(ctx, op, func(s *session) error {
			for {
				value, w, err := read(s)
				if err != nil {
					return err
				}
				if (last == nil || !reflect.DeepEqual(*last, value)) && !yield(value, nil) {
					return nil
				}
				last = &value
				if err := s.await(ctx, w, nil); err != nil {
					return err
				}
			}
		})
		if err != nil {
			yield(*new(T), err)
		}
	}
}
