package serde

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/registry/client"
	"github.com/kalda/kalda/internal/registry/schema"
)

const (
	maxCacheSize  = 4 << 20 // bytes of schema text
	entryOverhead = 1 << 10 // what an entry counts besides its text
	// retryAfter is how long a failure is remembered.
	retryAfter = 10 * time.Second
	// maxMisses limits a subject's look-ups of unknown or forbidden ids within retryAfter. One in 128 random
	// keys looks like a prefix, each with another id. The limit is by subject so that such keys do not affect
	// values.
	maxMisses = 100
)

// Decoder turns keys and values into JSON. It is cheap to create, and safe for concurrent use.
type Decoder struct {
	// MaxSize, unless it is 0, bounds the bytes of a payload and of its JSON form. Set it before any use.
	MaxSize int

	registry Registry

	mu        sync.RWMutex
	cache     map[schemaKey]*entry
	cacheSize int

	loading     chan struct{}  // held during a look-up; guards the fields below
	outage      *entry         // the last failure of the registry as a whole
	misses      map[string]int // by subject
	missesUntil time.Time      // when misses is cleared
}

// entry is the outcome of a look-up. It does not change.
type entry struct {
	info    Info
	schema  schema.Schema
	size    int
	err     error
	expires time.Time // only with err
}

func (e *entry) isValid() bool { return e != nil && (e.err == nil || time.Now().Before(e.expires)) }

// NewDecoder returns a decoder with an empty cache.
func NewDecoder(r Registry) *Decoder {
	return &Decoder{registry: r, cache: map[schemaKey]*entry{}, loading: make(chan struct{}, 1)}
}

// Decode appends the JSON form of a key or value to dst. With an error, it returns dst as it was.
func (d *Decoder) Decode(ctx context.Context, dst []byte, in Input) ([]byte, Info, error) {
	key, payload, ok := in.split()
	if !ok {
		return dst, Info{}, ErrNoSchema
	}
	e := d.cached(key)
	if !e.isValid() {
		e = d.load(ctx, key)
	}
	if e.err != nil {
		return dst, e.info, e.err
	}
	if d.MaxSize > 0 && len(payload) > d.MaxSize {
		return dst, e.info, fmt.Errorf("%w: more than %d bytes", schema.ErrLimit, d.MaxSize)
	}
	var out []byte
	var err error
	info := e.info
	if selective, ok := e.schema.(schema.Selective); ok && len(in.Fields) > 0 {
		info.Partial = true
		out, err = selective.DecodeFields(dst, payload, in.Fields)
	} else {
		out, err = e.schema.Decode(dst, payload)
	}
	if err != nil {
		return dst, e.info, fmt.Errorf("the data does not fit schema %v: %w", key, err)
	}
	return out, info, nil
}

func (d *Decoder) cached(key schemaKey) *entry {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.cache[key]
}

// store evicts at random, which needs no bookkeeping for each record.
func (d *Decoder) store(key schemaKey, e *entry) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.evict(key)
	d.cacheSize += e.size + entryOverhead
	for victim := range d.cache {
		if d.cacheSize <= maxCacheSize {
			break
		}
		d.evict(victim)
	}
	d.cache[key] = e
}

func (d *Decoder) evict(key schemaKey) {
	if e := d.cache[key]; e != nil {
		d.cacheSize -= e.size + entryOverhead
		delete(d.cache, key)
	}
}

// load asks the registry, unless recent failures say that it is useless.
func (d *Decoder) load(ctx context.Context, key schemaKey) *entry {
	select {
	case d.loading <- struct{}{}:
		defer func() { <-d.loading }()
	case <-ctx.Done():
		return &entry{info: key.info(), err: ctx.Err()}
	}
	if now := time.Now(); !now.Before(d.missesUntil) {
		d.misses, d.missesUntil = map[string]int{}, now.Add(retryAfter)
	}
	switch e := d.cached(key); {
	case e.isValid():
		return e
	case d.outage.isValid():
		return &entry{info: key.info(), err: d.outage.err}
	case d.misses[key.subject] >= maxMisses:
		err := fmt.Errorf("%w %v (not looked up, after %d others that failed)", ErrUnknownSchema, key, maxMisses)
		return &entry{info: key.info(), err: err}
	}
	e := d.fetch(ctx, key)
	e.expires = time.Now().Add(retryAfter)
	switch {
	case e.err != nil && ctx.Err() != nil: // The caller gave up, which says nothing about the registry.
	case errors.Is(e.err, ErrUnavailable):
		d.outage = e
	default:
		d.store(key, e)
	}
	return e
}

func (d *Decoder) fetch(ctx context.Context, key schemaKey) *entry {
	var found client.Schema
	var err error
	if key.id != 0 {
		found, err = d.registry.ByID(ctx, key.id, key.subject)
	} else {
		found, err = d.registry.ByGUID(ctx, key.String(), key.subject)
	}
	if err != nil {
		d.misses[key.subject]++
		if statusOf(err) == http.StatusNotFound {
			return &entry{info: key.info(), err: fmt.Errorf("%w %v", ErrUnknownSchema, key)}
		}
		return &entry{info: key.info(), err: markOutage(err)}
	}
	found.Subject = cmp.Or(found.Subject, key.subject)
	e := &entry{info: Info{ID: found.ID, GUID: found.GUID, Type: found.Type}}
	if e.schema, e.size, err = resolve(ctx, d.registry, found, d.MaxSize); err != nil {
		e.err = fmt.Errorf("schema %v: %w", key, err)
	}
	return e
}

// statusOf returns the HTTP status behind an error, or 0.
func statusOf(err error) int {
	if refusal, ok := errors.AsType[*client.Error](err); ok {
		return refusal.Status
	}
	return 0
}

// markOutage adds ErrUnavailable to the error of a request, unless it concerns only what was asked for.
func markOutage(err error) error {
	switch statusOf(err) {
	case http.StatusForbidden, http.StatusNotFound, http.StatusUnprocessableEntity:
		return err
	}
	return fmt.Errorf("%w: %w", ErrUnavailable, err)
}
