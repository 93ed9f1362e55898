//go:build long

package mirror_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/transfer/mirror"
)

func TestFailover_NamesTheTransactionsThatMayBeTorn(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		p.from.begin("t", "old")(kgo.TryCommit)
		time.Sleep(time.Minute)
		p.from.begin("t", "open")
		p.from.begin("t", "recent")(kgo.TryCommit)
		p.succeeds(once)
		p.succeeds(mirror.Failover)
		p.awaitNotice("see t-0 at offset 5")
		p.awaitNotice("see the end of t-0")
		expect(p, "named", strings.Count(fmt.Sprint(p.notices), "may be torn"), 2)
	})
}
