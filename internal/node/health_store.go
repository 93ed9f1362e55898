package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/objectstore"
)

// watchedStore tells the node's vitals how the calls to remote storage end.
type watchedStore struct {
	store  objectstore.Store
	vitals *vitals
}

// Put implements objectstore.Store.
func (s watchedStore) Put(ctx context.Context, key string, body *objectstore.Body) error {
	err := s.store.Put(ctx, key, body)
	if err == nil && strings.HasSuffix(key, tiering.SuffixManifest) {
		return nil // A manifest also probes a failing store, which may still refuse segments.
	}
	return s.observe(ctx, "write", err)
}

// Get implements objectstore.Store.
func (s watchedStore) Get(ctx context.Context, key string, pos, n int64) (io.ReadCloser, error) {
	body, err := s.store.Get(ctx, key, pos, n)
	return body, s.observe(ctx, "read", err)
}

// Delete implements objectstore.Store.
func (s watchedStore) Delete(ctx context.Context, key string) error {
	return s.observe(ctx, "delete", s.store.Delete(ctx, key))
}

// List implements objectstore.Store.
func (s watchedStore) List(ctx context.Context, folder string, fn func(key string)) error {
	return s.observe(ctx, "list", s.store.List(ctx, folder, fn))
}

// observe records the outcome of a call, and returns its error.
func (s watchedStore) observe(ctx context.Context, operation string, err error) error {
	var failure string
	switch {
	case err == nil, errors.Is(err, objectstore.ErrNotFound):
	case errors.Is(context.Cause(ctx), objectstore.ErrStalled):
		failure = objectstore.ErrStalled.Error()
	case ctx.Err() != nil: // The caller has lost interest, which says nothing about the store.
		return err
	default:
		cause := err
		for errors.Unwrap(cause) != nil { // The outer errors name the object, and with it the topic.
			cause = errors.Unwrap(cause)
		}
		failure = fmt.Sprintf("%.200s", printable.RedactURLs(cause.Error()))
	}
	s.vitals.track(func(t *health.Tracker, now time.Time) { t.ObserveStore(now, operation, failure) })
	return err
}
