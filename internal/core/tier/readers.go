package tier

import (
	"time"

	"github.com/kalda/kalda/internal/format/batch"
)

const (
	// BriskPause is the longest pause between reads of a client that collects its records promptly.
	BriskPause = time.Second
	// MaxPause is how long a stream, and what was loaded for it, is kept without a read.
	MaxPause = time.Minute
	// maxWindow bounds what is loaded for one stream. At 50 ms for each request to the store, it is enough for
	// about 300 MB/s.
	maxWindow = 16 << 20
	// Reading ahead covers at most fetchesAhead fetches, each of which counts as at least minFetchBytes.
	fetchesAhead, minFetchBytes = 16, 64 << 10
)

// Stream is the history of one client's reads of one partition. It decides how much is loaded for them.
type Stream struct {
	readAt     time.Time
	pause      time.Duration // the longest recent pause between two reads
	from, next batch.Offset  // the offsets that the latest read began at, and was served up to
	served     int64         // the bytes of those offsets
	passed     int64         // the bytes that the client has moved past since it last jumped
}

// Begin records a read from offset o, and reports whether the client has jumped there.
func (s *Stream) Begin(now time.Time, o batch.Offset) (jumped bool) {
	if s.readAt.IsZero() {
		*s = Stream{readAt: now, from: o, next: o}
	}
	gap := now.Sub(s.readAt)
	s.readAt, s.pause = now, max(gap, s.pause-gap)
	jumped = o < s.from || o > s.next
	if jumped {
		s.next, s.passed, s.served = o, 0, 0
	} else if o > s.from {
		s.passed, s.served = s.passed+s.served, 0
	}
	s.from = o
	return jumped
}

// Served records the answer to the latest read.
func (s *Stream) Served(next batch.Offset, bytes int64) { s.next, s.served = next, bytes }

// ExpectedBy returns the time after which the client counts as gone.
func (s *Stream) ExpectedBy(grace time.Duration) time.Time {
	return s.readAt.Add(min(grace+2*s.pause, MaxPause))
}

// Allowance is what may be loaded for a stream, in bytes.
type Allowance struct {
	Needed int64 // for the current read; one block is loaded in any case
	Ahead  int64 // for later reads
	Share  int64 // the part of the cache that no other client may take from this one
}

// Allow divides a cache evenly among clients, and a client's share among its streams.
//
// Reading ahead fills at most half of each part, so it never displaces what has yet to be read. It grows with
// what the client has read, so a client that samples a partition or jumps around wastes little.
func (s *Stream) Allow(fetchBytes, cacheBytes int64, clients, clientStreams int) Allowance {
	a := Allowance{Needed: min(fetchBytes, maxWindow), Share: cacheBytes / int64(clients)}
	own := a.Share / int64(clientStreams)
	if s.pause > BriskPause { // Its records may stay for long, so they must fit beside everybody else's.
		a.Needed = min(a.Needed, own)
	}
	if s.pause < MaxPause/2 {
		a.Ahead = min(own/2, 2*s.passed, fetchesAhead*max(fetchBytes, minFetchBytes), maxWindow)
	}
	return a
}
