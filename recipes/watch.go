package recipes

import (
	"context"
	"errors"
	"iter"
	"maps"
	"reflect"
	"slices"
	"sync"

	"github.com/go-zookeeper/zk"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/zkclient"
)

// ZooKeeper keeps one watch for each session, path and kind, and zkclient restores it on a new connection.
// Many calls can wait for that watch. Each has a watcher, which subscribes before the read that sets the
// watch. Like the watch, a subscription ends with its first notification.

type watchKind int

const (
	watchData     watchKind = iota // the znode is created, changed or deleted
	watchChildren                  // the znode gains or loses a child, or is deleted
)

type watchKey struct {
	path string
	kind watchKind
}

// subscriptions passes a session's notifications to its watchers.
type subscriptions struct {
	mu       sync.Mutex // also guards the maps of the watchers
	watchers map[watchKey]map[*watcher]bool
}

func (s *subscriptions) notify(e zkclient.Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.Type != jute.EventNodeChildrenChanged {
		s.fireLocked(watchKey{e.Path, watchData})
	}
	if e.Type == jute.EventNodeChildrenChanged || e.Type == jute.EventNodeDeleted {
		s.fireLocked(watchKey{e.Path, watchChildren})
	}
}

func (s *subscriptions) fireLocked(key watchKey) {
	for w := range s.watchers[key] {
		s.removeLocked(w, key)
		w.changed[key.path] = true
		clock.Wake(w.wake)
	}
}

func (s *subscriptions) removeLocked(w *watcher, key watchKey) {
	delete(w.keys, key)
	delete(s.watchers[key], w)
	if len(s.watchers[key]) == 0 {
		delete(s.watchers, key)
	}
}

// watcher reads znodes for one call, and learns which of them have changed since.
type watcher struct {
	session *session
	keys    map[watchKey]bool
	changed map[string]bool // at most one path for each subscription
	wake    chan struct{}
}

// newWatcher returns a watcher, which the caller must close.
func (s *session) newWatcher() *watcher {
	return &watcher{s, map[watchKey]bool{}, map[string]bool{}, make(chan struct{}, 1)}
}

func (w *watcher) close() {
	all := &w.session.watches
	all.mu.Lock()
	defer all.mu.Unlock()
	for key := range w.keys {
		all.removeLocked(w, key)
	}
}

func (w *watcher) subscribe(key watchKey) {
	all := &w.session.watches
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.watchers[key] == nil {
		all.watchers[key] = map[*watcher]bool{}
	}
	all.watchers[key][w] = true
	w.keys[key] = true
}

func (w *watcher) unsubscribe(key watchKey) {
	all := &w.session.watches
	all.mu.Lock()
	defer all.mu.Unlock()
	all.removeLocked(w, key)
}

// takeChanged returns the paths that have changed since the last call.
func (w *watcher) takeChanged() []string {
	all := &w.session.watches
	all.mu.Lock()
	defer all.mu.Unlock()
	paths := slices.Sorted(maps.Keys(w.changed))
	clear(w.changed)
	return paths
}

// await is takeChanged, but waits for a change.
func (w *watcher) await(ctx context.Context) ([]string, error) {
	for {
		if paths := w.takeChanged(); len(paths) > 0 {
			return paths, nil
		}
		select {
		case <-w.wake:
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-w.session.ctx.Done():
			return nil, context.Cause(w.session.ctx)
		}
	}
}

// readAll reads and watches the data or the children of znodes. A read that is refused sets no watch.
func (w *watcher) readAll(ctx context.Context, keys ...watchKey) ([]zkclient.Result, error) {
	ops := make([]zkclient.Op, len(keys))
	for i, key := range keys {
		w.subscribe(key)
		ops[i] = zkclient.GetOp(key.path, true)
		if key.kind == watchChildren {
			ops[i] = zkclient.ChildrenOp(key.path, true)
		}
	}
	answers, err := w.session.requestAll(ctx, ops...)
	for i := range answers {
		if answers[i].Err != nil {
			w.unsubscribe(keys[i])
		}
	}
	return answers, err
}

// read is readAll for one znode.
func (w *watcher) read(ctx context.Context, path string, kind watchKind) (zkclient.Result, error) {
	answers, err := w.readAll(ctx, watchKey{path, kind})
	if err != nil {
		return zkclient.Result{}, err
	}
	return answers[0], answers[0].Err
}

// watchCreation watches a znode that was missing. It returns zk.ErrNoNode if that is still so.
func (w *watcher) watchCreation(ctx context.Context, path string) error {
	w.subscribe(watchKey{path, watchData})
	_, err := w.session.request(ctx, zkclient.ExistsOp(path, true))
	return err
}

// readOrExpect is read, but watches for the znode's creation when it returns zk.ErrNoNode.
func (w *watcher) readOrExpect(ctx context.Context, path string, kind watchKind) (zkclient.Result, error) {
	for {
		result, err := w.read(ctx, path, kind)
		if !errors.Is(err, zk.ErrNoNode) {
			return result, err
		}
		if err := w.watchCreation(ctx, path); err != nil {
			return result, err
		}
	}
}

// children lists and watches a znode's children. A missing znode has none.
func (w *watcher) children(ctx context.Context, dir string) ([]string, error) {
	result, err := w.readOrExpect(ctx, dir, watchChildren)
	return result.Children, ignore(err, zk.ErrNoNode)
}

// watchUntil calls check now, and whenever something that it has read changes, until it is done or fails.
func (s *session) watchUntil(ctx context.Context, check func(*watcher) (done bool, err error)) error {
	w := s.newWatcher()
	defer w.close()
	for {
		if done, err := check(w); done || err != nil {
			return err
		}
		if _, err := w.await(ctx); err != nil {
			return err
		}
	}
}

func (s *session) awaitDeletion(ctx context.Context, path string) error {
	return s.watchUntil(ctx, func(w *watcher) (bool, error) {
		_, err := w.read(ctx, path, watchData)
		return errors.Is(err, zk.ErrNoNode), ignore(err, zk.ErrNoNode)
	})
}

// reader computes a watched value. It gets the paths that have changed since its last call.
type reader[T any] func(changed []string) (T, error)

// observe yields a value now and whenever it has changed. It makes a reader for each session, and ends after
// yielding an error.
func observe[T any](
	ctx context.Context, c *Client, op operation, newReader func(*watcher) reader[T],
) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var last *T
		err := c.run(ctx, op, func(s *session) error {
			w := s.newWatcher()
			defer w.close()
			read, changed := newReader(w), []string{op.path}
			for {
				value, err := read(changed)
				if err != nil {
					return err
				}
				isNew := last == nil || !reflect.DeepEqual(*last, value)
				if isNew && !yield(value, nil) {
					return nil
				}
				last = &value
				if changed, err = w.await(ctx); err != nil {
					return err
				}
			}
		})
		if err != nil {
			yield(*new(T), err)
		}
	}
}
