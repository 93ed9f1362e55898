//go:build long

package mirror_test

import (
	"testing"

	"github.com/kalda/kalda/internal/testing/appstest"
	"github.com/kalda/kalda/internal/transfer/apps"
	"github.com/kalda/kalda/internal/transfer/destination"
	"github.com/kalda/kalda/internal/transfer/mirror"
)

func TestApplications_IDsAreReservedBeforeTheRegistryCanWrite(t *testing.T) {
	t.Parallel()
	withApplications(t, func(p *pair, from, to appstest.Site) {
		from.Register("t-value", 1)
		p.config.Topics = nil
		p.succeeds(once)
		ctx, client := p.Context(), p.to.Client()
		writer := destination.New(client)
		mirrors, err := writer.Mirrors(ctx, func(string) bool { return true })
		expect(p, "listing", err, nil)
		refused := apps.ReserveIDs(ctx, client, mirrors)
		expect(p, "before the seal", to.Schemas(), "1:t-value")
		expect(p, "seal", writer.Seal(ctx, mirrors), nil)
		apps.ReserveIDs(ctx, client, mirrors)
		expect(p, "while sealed", to.Schemas(), "1:t-value reserved:100001")
		p.succeeds(mirror.Failover)
		expect(p, "the late reservation", refused.Finish(ctx), nil)
		expect(p, "at the end", to.Schemas(), "1:t-value reserved:100001 reserved:200001 reserved:300001")
	})
}
