package kraft

import (
	"cmp"
	"time"
)

const (
	// initialFetchBytes is the default of Apache's controller.quorum.fetch.max.bytes.
	initialFetchBytes = 1 << 20
	// A fetch is prompt if it takes at most this fraction of its timeouts. One of twice the size then still
	// leaves a wide margin.
	promptFetchDivisor = 8
)

// fetchSize sizes a follower's Fetch and FetchSnapshot requests, unless the operator has done so. One request
// is in flight at a time, so a small size wastes a long link, and a large one times out on a narrow link.
// The size doubles while full responses arrive promptly, and starts again after a request without an answer.
type fetchSize struct {
	asked   int32 // by the latest request
	granted int32 // to the next request, by the response to the latest; 0 without one
}

// next returns the size of the request that is being sent.
func (s *fetchSize) next() int32 {
	s.asked, s.granted = max(s.granted, initialFetchBytes), 0
	return s.asked
}

// onResponse takes the size of a response, how long it took, and how long it was allowed to take.
func (s *fetchSize) onResponse(bytes int, took, timeout time.Duration) {
	prompt := timeout / promptFetchDivisor
	full := bytes > int(s.asked/2) // A fetch of the log ends with the last batch that fits.
	switch {
	case !full || took > 2*prompt:
		s.granted = s.asked / 2
	case took > prompt:
		s.granted = s.asked
	default:
		s.granted = min(2*s.asked, maxFetchBytes)
	}
}

// sizeFetch sets the limit of a request that is being sent, if that is a fetch without one.
func (c *Core) sizeFetch(body Request) {
	if r, ok := body.(*FetchRequest); ok {
		r.MaxBytes = cmp.Or(r.MaxBytes, c.fetchSize.next())
	}
	if r, ok := body.(*FetchSnapshotRequest); ok {
		r.MaxBytes = cmp.Or(r.MaxBytes, c.fetchSize.next())
	}
}

// adaptFetchSize learns from the response to the fetch that was in flight to p.
func (c *Core) adaptFetchSize(p *peer, body Response) {
	bytes := 0
	if r, ok := body.(*FetchResponse); ok {
		for i := range r.Batches {
			bytes += len(r.Batches[i].Data)
		}
	}
	if r, ok := body.(*FetchSnapshotResponse); ok {
		bytes = len(r.Data)
	}
	c.fetchSize.onResponse(bytes, c.now.Sub(p.sentAt), min(c.cfg.RequestTimeout, c.cfg.FetchTimeout))
}
