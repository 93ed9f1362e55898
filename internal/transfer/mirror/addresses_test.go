//go:build long

package mirror_test

import (
	"testing"

	"github.com/kalda/kalda/internal/transfer/mirror"
)

func TestSwappedAddresses_LeaveTheOriginalsWritable(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.from.CreateTopic("empty", 1, 1)
		p.succeeds(once)
		p.config.Source, p.config.Destination = p.config.Destination, p.config.Source
		p.fails(once, "swapped")
		p.from.Produce("empty", 0, "first")
	})
}

func TestWrongSourceWithTheSameID_StopsNothingForGood(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.succeeds(once)
		other := newSite(p.T, sourceID, 1)
		other.CreateTopic("t", 2, 1)
		other.Produce("t", 0, "1", "2", "3", "4")
		p.config.Source = other.ClientOptions()
		p.fails(once, "t-0")

		p.config.Source = p.from.ClientOptions()
		p.from.Produce("t", 0, "d")
		p.succeeds(mirror.Promote)
		expect(p, "copy", p.to.values("t"), "a b c d")
	})
}
