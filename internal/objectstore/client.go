package objectstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"
)

// ErrStalled is returned when a call makes no progress for Client.Timeout.
var ErrStalled = errors.New("the object store makes no progress")

// Client adds deadlines and size limits to a Store. The deadline is on progress, and not on a whole call,
// because an upload may be large or throttled.
type Client struct {
	Store   Store
	Timeout time.Duration
}

// watchdog cancels a call that has not reported progress within the timeout.
type watchdog struct {
	timer   *time.Timer
	timeout time.Duration

	mu      sync.Mutex
	resting int // the parts of the call that wait for a quota
}

func (w *watchdog) progress() { w.addResting(0) }

// addResting restarts the timeout, which runs only while no part of the call rests.
func (w *watchdog) addResting(n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.resting += n
	if w.resting > 0 {
		w.timer.Stop()
	} else {
		w.timer.Reset(w.timeout)
	}
}

// watched runs one call under a watchdog, and names it in the error.
func (c *Client) watched(
	ctx context.Context, operation, key string, call func(context.Context, *watchdog) error,
) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	w := &watchdog{timer: time.AfterFunc(c.Timeout, func() { cancel(ErrStalled) }), timeout: c.Timeout}
	defer w.timer.Stop()
	err := call(ctx, w)
	switch {
	case err == nil:
		return nil
	case errors.Is(context.Cause(ctx), ErrStalled):
		err = fmt.Errorf("%w for %s", ErrStalled, c.Timeout)
	}
	return fmt.Errorf("%s %s: %w", operation, key, err)
}

// watchedReader reports each read as progress.
type watchedReader struct {
	io.Reader
	watchdog *watchdog
	ended    bool // the body has come to its proper end
}

func (r *watchedReader) Read(b []byte) (int, error) {
	defer r.watchdog.progress()
	n, err := r.Reader.Read(b)
	r.ended = err == io.EOF
	return n, err
}

// watchedContent reports each read as progress. The watchdog rests during afterRead, which may be nil.
type watchedContent struct {
	content   io.ReaderAt
	watchdog  *watchdog
	afterRead func(n int) error
}

func (r watchedContent) ReadAt(b []byte, pos int64) (int, error) {
	n, err := r.content.ReadAt(b, pos)
	r.watchdog.addResting(1)
	defer r.watchdog.addResting(-1)
	if r.afterRead != nil && n > 0 {
		if err := r.afterRead(n); err != nil {
			return 0, err
		}
	}
	return n, err
}

// Put uploads size bytes. pace is called with the number of bytes that are about to be sent. It may wait, and
// its error ends the upload.
func (c *Client) Put(
	ctx context.Context, key string, data io.ReaderAt, size int64, pace func(int) error,
) error {
	return c.watched(ctx, "write", key, func(ctx context.Context, w *watchdog) error {
		return c.Store.Put(ctx, key, &Body{
			ReaderAt: watchedContent{data, w, pace}, Local: watchedContent{data, w, nil}, Size: size,
		})
	})
}

// ReadRange fills buffers, one after the other, from position pos of an object. It sends one request.
func (c *Client) ReadRange(ctx context.Context, key string, pos int64, buffers ...[]byte) error {
	var size, got int
	for _, b := range buffers {
		size += len(b)
	}
	return c.watched(ctx, "read", key, func(ctx context.Context, w *watchdog) error {
		body, err := c.Store.Get(ctx, key, pos, int64(size))
		if err != nil {
			return err
		}
		defer body.Close()
		reader := &watchedReader{Reader: body, watchdog: w}
		for _, b := range buffers {
			n, err := io.ReadFull(reader, b)
			got += n
			if err != nil && reader.ended {
				err = fmt.Errorf("%w: %w", err, ErrTooShort)
			}
			if err != nil {
				return fmt.Errorf("got %d of %d bytes from position %d: %w", got, size, pos, err)
			}
		}
		return nil
	})
}

// ReadAll returns an object of at most limit bytes.
func (c *Client) ReadAll(ctx context.Context, key string, limit int64) ([]byte, error) {
	var content bytes.Buffer
	err := c.watched(ctx, "read", key, func(ctx context.Context, w *watchdog) error {
		body, err := c.Store.Get(ctx, key, 0, ToEnd)
		if err != nil {
			return err
		}
		defer body.Close()
		n, err := content.ReadFrom(&watchedReader{Reader: io.LimitReader(body, limit+1), watchdog: w})
		if err == nil && n > limit {
			err = fmt.Errorf("the object is larger than %d bytes", limit)
		}
		return err
	})
	return content.Bytes(), err
}

// Delete removes an object, if there is one.
func (c *Client) Delete(ctx context.Context, key string) error {
	return c.watched(ctx, "delete", key, func(ctx context.Context, _ *watchdog) error {
		return c.Store.Delete(ctx, key)
	})
}

// List calls fn with the key of each object in a folder.
func (c *Client) List(ctx context.Context, folder string, fn func(key string)) error {
	return c.watched(ctx, "list", folder, func(ctx context.Context, w *watchdog) error {
		return c.Store.List(ctx, folder, func(key string) {
			w.progress()
			fn(key)
		})
	})
}
