package mirror_test

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/kafka/mirror"
)

// Most clients commit no leader epoch if the application names the offsets.
func TestGroups_ConsumerWithoutEpochsIsNotMovedBack(t *testing.T) {
	withPair(t, func(p *pair) {
		p.from.commit("g", "t", 1, 0)
		p.succeeds(once)
		p.to.join("g").Close()
		p.to.commit("g", "t", 3, -1)
		for _, run := range []command{once, mirror.Promote} {
			p.notices = nil
			p.succeeds(run)
			expect(p, "position", p.to.committed("g", "t").At, 3)
			p.awaitNotice("g has read further on the destination")
		}
	})
}

func TestGroups_PromotionRenewsUnchangedPositions(t *testing.T) {
	withPair(t, func(p *pair) {
		p.to = newSite(p.T, otherID, 1, "offsets.retention.minutes=1", "offsets.retention.check.interval.ms=1000")
		p.config.Destination = p.to.ClientOptions()
		p.from.commit("g", "t", 2, 0)
		p.succeeds(once)
		time.Sleep(40 * time.Second)
		p.succeeds(mirror.Promote)
		time.Sleep(30 * time.Second)
		expect(p, "position", p.to.committed("g", "t").At, 2)
	})
}
