//go:build long

package kafkaquery

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/format/ident"
)

func byOffset(a, b position) int {
	return cmp.Or(cmp.Compare(a.partition, b.partition), cmp.Compare(a.offset, b.offset))
}

// Limits, failures and cancellations interrupt the scans, and the timestamps are in no order.
func TestRepeatedScansFindEachMatchOnce(t *testing.T) {
	for seed := range uint64(80) {
		random := rand.New(rand.NewPCG(seed, 1))
		l := newFakeLogs(t, random, false)
		var got []position
		for round := 0; l.scan(0).Unread() > 0; round++ {
			if round > 2000 {
				t.Fatalf("seed %d: no progress", seed)
			}
			s := l.scan(1 + random.Int64N(100_000))
			l.broken = map[int32]bool{random.Int32N(8): true}
			ctx, cancel := context.WithCancel(t.Context())
			keep := func(p ident.TopicPartition, rec *Record) (position, bool) {
				if random.IntN(500) == 0 {
					cancel()
				}
				return keepKeyed(p, rec)
			}
			if seed%2 == 0 {
				got = append(got, Newest(ctx, s, 20, keep)...)
			} else {
				s.Oldest(ctx, func(p ident.TopicPartition, rec *Record) bool {
					if at, ok := keep(p, rec); ok {
						got = append(got, at)
					}
					return true
				})
				if s.Unread() > 0 && !s.Limited && s.Err() == nil {
					t.Fatalf("seed %d: the scan ended early without a reason", seed)
				}
			}
			cancel()
		}
		if slices.SortFunc(got, byOffset); !slices.Equal(got, l.matches) {
			t.Fatalf("seed %d: found %d of %d", seed, len(got), len(l.matches))
		}
	}
}
