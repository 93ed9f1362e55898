package remotelog

import (
	"sync"
	"time"

	"github.com/kalda/kalda/internal/core/tier"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// maxStreams bounds the streams that are remembered. Nothing is read ahead for the others.
const maxStreams = 16 << 10

// streamKey names one client's reads of one partition.
type streamKey struct {
	client  any // identifies the reader, so that readers get fair shares of the cache
	replica *replica
}

type stream struct {
	tier.Stream
	lease  *lease
	active bool // It counts when the cache is divided.
}

// streams are the readers that share the cache of blocks.
type streams struct {
	cacheBytes int64

	mu      sync.Mutex
	all     map[streamKey]*stream
	active  map[any]int // the number of each client's active streams
	sweptAt time.Time
}

func newStreams(cacheBytes int64) *streams {
	return &streams{cacheBytes: cacheBytes, all: map[streamKey]*stream{}, active: map[any]int{}}
}

// begin records a read from offset o, and returns its claim on the cache.
func (ss *streams) begin(key streamKey, o batch.Offset, fetchBytes int64) (c claim, jumped bool) {
	ss.sweep()
	ss.mu.Lock()
	defer ss.mu.Unlock()
	s := ss.all[key]
	if s == nil {
		s = &stream{lease: new(lease)}
		if len(ss.all) < maxStreams {
			ss.all[key] = s
		} else {
			defer ss.deactivate(key, s)
		}
	}
	if !s.active {
		s.active = true
		ss.active[key.client]++
	}
	jumped = s.Begin(time.Now(), o)
	if jumped {
		s.lease.set(time.Time{})
		s.lease = new(lease)
	}
	s.lease.set(s.ExpectedBy(partition.RemoteReservation))
	return claim{
		streamKey: key, lease: s.lease,
		Allowance: s.Allow(fetchBytes, ss.cacheBytes, len(ss.active), ss.active[key.client]),
	}, jumped
}

func (ss *streams) served(key streamKey, next batch.Offset, bytes int64) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	if s := ss.all[key]; s != nil {
		s.Served(next, bytes)
	}
}

// end forgets a stream that needs no more remote records.
func (ss *streams) end(key streamKey) {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	if s := ss.all[key]; s != nil {
		s.lease.set(time.Time{})
		ss.deactivate(key, s)
		delete(ss.all, key)
	}
}

// deactivate gives a stream's part of the cache to the others. The caller holds mu.
func (ss *streams) deactivate(key streamKey, s *stream) {
	if !s.active {
		return
	}
	s.active = false
	ss.active[key.client]--
	if ss.active[key.client] == 0 {
		delete(ss.active, key.client)
	}
}

// sweep looks for streams whose clients are gone, at most once a second.
func (ss *streams) sweep() {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	now := time.Now()
	if now.Sub(ss.sweptAt) < time.Second {
		return
	}
	ss.sweptAt = now
	for key, s := range ss.all {
		overdue := now.Sub(s.ExpectedBy(partition.RemoteReservation))
		if overdue > 0 {
			ss.deactivate(key, s)
		}
		if overdue > tier.MaxPause {
			delete(ss.all, key)
		}
	}
}
