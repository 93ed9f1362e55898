package mirror

import "time"

const (
	// MinFetchBytes is what a connection may always ask for, so that a silent broker cannot starve the others.
	MinFetchBytes = 256 << 10
	// MaxFetchBytes is the most that one request asks for.
	MaxFetchBytes = 8 << 20

	// The window is what all connections together ask for. It covers the round trip at windowBytesPerMs. A
	// larger one would only cost memory.
	minWindowBytes   = 6 << 20
	maxWindowBytes   = 16 << 20
	windowBytesPerMs = 512 << 10

	minThrottledBytes = 16 << 10
)

// FetchBudget divides memory and bandwidth among the connections of a reader.
type FetchBudget struct {
	BytesPerSecond int64 // 0 means no throttle

	reserved                   int           // for responses that are awaited or being stored
	fastestFetch, fastestStore time.Duration // estimates of the round trips to both sides
	paidUntil                  time.Time
}

// Reserve returns the size of a fetch that wants at most limit, while busy of all connections have much to
// fetch. The caller gives it back with Release. One window is fetched while another is stored.
func (b *FetchBudget) Reserve(limit, busy, all int) int {
	busy = max(busy, 1)
	roundTripMs := max(b.fastestFetch, b.fastestStore).Milliseconds()
	window := int(min(max(roundTripMs*windowBytesPerMs, minWindowBytes), maxWindowBytes))
	size := max(min(limit, window/busy, window/2, 2*window-b.reserved), MinFetchBytes)
	if b.BytesPerSecond > 0 {
		size = int(min(int64(size), max(b.BytesPerSecond/int64(max(all, 1)), minThrottledBytes)))
	}
	b.reserved += size
	return size
}

// Release gives back what Reserve returned.
func (b *FetchBudget) Release(size int) { b.reserved -= size }

// OnFetched notes a response with records, and returns how long the throttle holds it back.
func (b *FetchBudget) OnFetched(bytes int, sent, now time.Time) time.Duration {
	b.fastestFetch = fastest(b.fastestFetch, now.Sub(sent))
	if b.BytesPerSecond <= 0 {
		return 0
	}
	if b.paidUntil.Before(sent) {
		b.paidUntil = sent
	}
	b.paidUntil = b.paidUntil.Add(time.Duration(bytes) * time.Second / time.Duration(b.BytesPerSecond))
	return b.paidUntil.Sub(now)
}

// OnStored notes how long it took to store a response with records.
func (b *FetchBudget) OnStored(took time.Duration) { b.fastestStore = fastest(b.fastestStore, took) }

// fastest follows the shortest of the recent samples. It rises slowly, because leaders can move further away.
func fastest(known, sample time.Duration) time.Duration {
	if known == 0 {
		return max(sample, 1)
	}
	return max(min(sample, known+known/32+time.Microsecond), 1)
}

// NextFetchLimit returns the most that a connection should ask for after a response. The limit grows with the
// responses, but only to what arrives in two seconds, so that a slow link does not look like a silent broker.
func NextFetchLimit(bytes int, took time.Duration) int {
	inTwoSeconds := int64(bytes) * 2000 / max(took.Milliseconds(), 1)
	return int(max(min(8*int64(bytes), inTwoSeconds, MaxFetchBytes), MinFetchBytes))
}
