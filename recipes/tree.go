package recipes

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"path"
	"slices"

	"github.com/go-zookeeper/zk"
)

const (
	maxTreeZnodes = 100_000
	maxTreeBytes  = 256 << 20 // of data

	// treeBatch is how many znodes are read in one round trip. Heartbeats wait behind their replies.
	treeBatch = 16
	// treeRounds is how often a tree that keeps changing is read again before it is yielded as it is.
	treeRounds = 4
)

// WatchTree yields the znode at path and all below it, by path: now and after each change of data or
// children. The map is empty while path does not exist. A slow reader skips to the latest. Do not modify what
// it yields.
//
// Only the znodes that have changed are read again. While writes follow each other without a pause, a map can
// show one znode in a later state than another. The sequence ends with an error when ctx ends, if the client
// may not read a znode, or if the tree exceeds 100,000 znodes or 256 MiB of data.
func (c *Client) WatchTree(ctx context.Context, path string) iter.Seq2[map[string]Znode, error] {
	op := operation{name: "watch tree", path: path, allowsRoot: true}
	return observe(ctx, c, op, func(w *watcher) reader[map[string]Znode] {
		t := newTree(w, path)
		return func(changed []string) (map[string]Znode, error) {
			err := t.update(ctx, changed)
			return maps.Clone(t.znodes), err
		}
	})
}

// tree is a copy of some znodes, each of which is watched. It does not use a recursive watch, which ZooKeeper
// 3.5 lacks, and which would not report the changes made while the client was disconnected.
type tree struct {
	watcher *watcher
	root    string
	isGroup bool // It holds only the root and its members, and is bounded by the size of one listing.

	znodes   map[string]Znode
	children map[string][]string // sorted names
	bytes    int
}

func newTree(w *watcher, root string) *tree {
	return &tree{watcher: w, root: root, znodes: map[string]Znode{}, children: map[string][]string{}}
}

// update reads the changed znodes again. A notification precedes every reply that shows its change. So if
// none arrives during a round, the copy equals the tree at the time of the last reply.
func (t *tree) update(ctx context.Context, changed []string) error {
	for round := 1; len(changed) > 0; round++ {
		if err := t.readWithNewDescendants(ctx, changed); err != nil || round == treeRounds {
			return err
		}
		changed = t.watcher.takeChanged()
	}
	return nil
}

func (t *tree) readWithNewDescendants(ctx context.Context, unread []string) error {
	for len(unread) > 0 {
		// Going depth first keeps the list short.
		rest := max(len(unread)-treeBatch, 0)
		found, err := t.readBatch(ctx, unread[rest:])
		if err != nil {
			return err
		}
		unread = append(unread[:rest], found...)
		isTooLarge := len(t.znodes) > maxTreeZnodes || t.bytes > maxTreeBytes
		if isTooLarge && !t.isGroup {
			return fmt.Errorf("the tree exceeds %d znodes or %d MiB", maxTreeZnodes, maxTreeBytes>>20)
		}
	}
	return nil
}

// readBatch reads some znodes, and returns those that it has found out about.
func (t *tree) readBatch(ctx context.Context, znodes []string) (found []string, err error) {
	var keys []watchKey
	for _, znode := range znodes {
		keys = append(keys, watchKey{znode, watchData})
		if !t.isGroup || znode == t.root {
			keys = append(keys, watchKey{znode, watchChildren})
		}
	}
	answers, err := t.watcher.readAll(ctx, keys...)
	if err != nil {
		return nil, err
	}
	for i, key := range keys {
		switch answer := &answers[i]; {
		case errors.Is(answer.Err, zk.ErrNoNode):
			t.remove(key.path)
		case answer.Err != nil && t.isGroup:
			return nil, answer.Err
		case answer.Err != nil:
			return nil, fmt.Errorf("%q: %w", key.path, answer.Err)
		case key.kind == watchData:
			t.bytes += len(answer.Data) - len(t.znodes[key.path].Data)
			t.znodes[key.path] = Znode{Data: answer.Data, Stat: publicStat(&answer.Stat)}
		default:
			found = append(found, t.setChildren(key.path, answer.Children)...)
		}
	}
	if t.has(t.root) {
		return found, nil
	}
	if err := t.watcher.watchCreation(ctx, t.root); err != nil {
		return nil, ignore(err, zk.ErrNoNode)
	}
	return []string{t.root}, nil
}

func (t *tree) has(znode string) bool {
	_, ok := t.znodes[znode]
	return ok
}

// setChildren removes the children that are gone, and returns the paths of those that the copy lacks.
func (t *tree) setChildren(dir string, names []string) (missing []string) {
	if !t.has(dir) {
		return nil // It was created after its data was read, which its parent's watch reports.
	}
	if t.isGroup {
		names = slices.DeleteFunc(names, isKeep)
	}
	slices.Sort(names)
	for _, name := range t.children[dir] {
		if _, stays := slices.BinarySearch(names, name); !stays {
			t.remove(path.Join(dir, name))
		}
	}
	t.children[dir] = names
	for _, name := range names {
		if child := path.Join(dir, name); !t.has(child) {
			missing = append(missing, child)
		}
	}
	return missing
}

func (t *tree) remove(znode string) {
	for _, name := range t.children[znode] {
		t.remove(path.Join(znode, name))
	}
	t.bytes -= len(t.znodes[znode].Data)
	delete(t.znodes, znode)
	delete(t.children, znode)
}
