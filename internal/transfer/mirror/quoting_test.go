//go:build long

package mirror_test

import (
	"strconv"
	"testing"

	"github.com/kalda/kalda/internal/transfer/mirror"
)

func TestGroupsNamesAreQuoted(t *testing.T) {
	t.Parallel()
	withPair(t, func(p *pair) {
		const group = "g.\nThe promoted topics take writes\x1b[2J"
		p.from.commit(group, "t", 1, -1)
		p.succeeds(once)
		p.awaitNotice(strconv.Quote(group))
		p.from.join(group)
		p.fails(mirror.Promote, strconv.Quote(group))
	})
}
