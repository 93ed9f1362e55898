// Package storetest is an object store in memory, with faults, for tests on a virtual clock.
package storetest

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/objectstore"
)

// Fault is a way in which the store misbehaves.
type Fault string

// The faults.
const (
	Healthy    Fault = ""
	Down       Fault = "down"     // Every call fails.
	Denied     Fault = "denied"   // The same, with another error.
	Throttled  Fault = "throttle" // Every second call fails.
	Slow       Fault = "slow"     // Every call takes SlowCall.
	Hung       Fault = "hang"     // A body stops halfway until its call is cancelled, and so do the other calls.
	WrongBytes Fault = "corrupt"  // One bit of each response is flipped.
	Late       Fault = "late"     // A write fails, and takes effect SlowCall later all the same.
	Unmounted  Fault = "unmount"  // Reads and deletions fail as in an empty mount point.
)

// SlowCall is the delay of Slow and Late.
const SlowCall = 700 * time.Millisecond

var (
	errDown      = errors.New("connection refused")
	errDenied    = errors.New("AccessDenied")
	errThrottled = errors.New("SlowDown")
	errLate      = errors.New("connection reset")
)

// Store holds the objects. The zero value is empty and healthy.
type Store struct {
	mu      sync.Mutex
	objects map[string][]byte
	faults  map[string]Fault // by client; "" stands for all
	calls   int
	reads   map[string]int
	bytes   int // that were read
	pending []*time.Timer
}

// SetFault makes the store misbehave toward the named clients, or toward all.
func (s *Store) SetFault(f Fault, clients ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(clients) == 0 || s.faults == nil {
		s.faults = map[string]Fault{}
	}
	if len(clients) == 0 {
		s.faults[""] = f
	}
	for _, name := range clients {
		s.faults[name] = f
	}
}

// Objects returns all objects by their keys. Their bytes must not be changed.
func (s *Store) Objects() map[string][]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.objects)
}

// Set replaces an object, or removes it if content is nil.
func (s *Store) Set(key string, content []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.objects == nil {
		s.objects = map[string][]byte{}
	}
	s.objects[key] = content
	if content == nil {
		delete(s.objects, key)
	}
}

// Reads counts the reads of the objects whose keys end in suffix.
func (s *Store) Reads(suffix string) (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, count := range s.reads {
		if strings.HasSuffix(key, suffix) {
			n += count
		}
	}
	return n
}

// BytesRead counts the bytes of all reads.
func (s *Store) BytesRead() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.bytes
}

// Close drops the late writes that have yet to arrive.
func (s *Store) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, timer := range s.pending {
		timer.Stop()
	}
}

// Client returns the store as one client sees it. onCall runs before each call and after each change, with
// the operation and the key. An error from it fails the call.
func (s *Store) Client(name string, onCall func(operation, key string) error) objectstore.Store {
	return client{s, name, onCall}
}

type client struct {
	*Store
	name   string
	onCall func(operation, key string) error
}

// begin applies the faults that concern all calls alike.
func (c client) begin(ctx context.Context, operation, key string) (Fault, error) {
	if err := c.onCall(operation, key); err != nil {
		return Healthy, err
	}
	c.mu.Lock()
	fault, own := c.faults[c.name]
	if !own {
		fault = c.faults[""]
	}
	c.calls++
	even := c.calls%2 == 0
	c.mu.Unlock()
	delay := time.Millisecond
	switch {
	case fault == Down:
		return fault, errDown
	case fault == Unmounted && (operation == "get" || operation == "delete"):
		return fault, objectstore.ErrUnusedFolder
	case fault == Denied:
		return fault, errDenied
	case fault == Throttled && even:
		return fault, errThrottled
	case fault == Slow:
		delay = SlowCall
	}
	clock.Sleep(ctx.Done(), delay)
	return fault, ctx.Err()
}

// hung is a body that delivers nothing until its call is cancelled.
type hung struct{ ctx context.Context }

func (h hung) Read([]byte) (int, error) {
	<-h.ctx.Done()
	return 0, h.ctx.Err()
}

func (c client) Put(ctx context.Context, key string, body *objectstore.Body) error {
	fault, err := c.begin(ctx, "put", key)
	if err != nil {
		return err
	}
	var r io.Reader = io.NewSectionReader(body, 0, body.Size)
	if fault == Hung {
		r = io.MultiReader(io.LimitReader(r, body.Size/2), hung{ctx})
	}
	content, err := io.ReadAll(r)
	switch {
	case err != nil: // Like a file, the object may be left incomplete.
		c.Set(key, content)
		return err
	case fault == Late:
		c.mu.Lock()
		defer c.mu.Unlock()
		c.pending = append(c.pending, time.AfterFunc(SlowCall, func() { c.Set(key, content) }))
		return errLate
	}
	c.Set(key, content)
	return c.onCall("put", key)
}

func (c client) Get(ctx context.Context, key string, pos, n int64) (io.ReadCloser, error) {
	fault, err := c.begin(ctx, "get", key)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	content, found := c.objects[key]
	if !found {
		return nil, objectstore.ErrNotFound
	}
	if c.reads == nil {
		c.reads = map[string]int{}
	}
	c.reads[key]++
	content = content[min(pos, int64(len(content))):]
	if n != objectstore.ToEnd {
		content = content[:min(n, int64(len(content)))]
	}
	c.bytes += len(content)
	switch {
	case fault == Hung:
		return io.NopCloser(io.MultiReader(bytes.NewReader(content[:len(content)/2]), hung{ctx})), nil
	case fault == WrongBytes && len(content) > 0:
		content = slices.Clone(content)
		content[c.calls*7%len(content)] ^= 1 << (c.calls % 8)
	}
	return io.NopCloser(bytes.NewReader(content)), nil
}

func (c client) Delete(ctx context.Context, key string) error {
	fault, err := c.begin(ctx, "delete", key)
	if err == nil && fault == Hung {
		_, err = hung{ctx}.Read(nil)
	}
	if err != nil {
		return err
	}
	c.Set(key, nil)
	return c.onCall("delete", key)
}

func (c client) List(ctx context.Context, folder string, fn func(key string)) error {
	if _, err := c.begin(ctx, "list", folder); err != nil {
		return err
	}
	for key := range c.Objects() {
		if strings.HasPrefix(key, folder) {
			fn(key)
		}
	}
	return nil
}
