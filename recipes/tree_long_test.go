//go:build long

package recipes_test

import (
	"fmt"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/kalda/kalda/embed"
	"github.com/kalda/kalda/recipes"
)

func TestWatchTree_Bounds(t *testing.T) {
	for name, full := range map[string]struct{ children, bytes, perMulti int }{
		"znodes": {99_999, 0, 5000},
		"bytes":  {512, 512 << 10, 1},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.ctx = t.Context() // Under the race detector, a busy machine needs minutes for so many znodes.
			c := f.connectWith(recipes.Config{Servers: []string{embed.ZooKeeper(t).Addr() + "/t"}, SessionTimeout: time.Hour})
			create := recipes.CreateOp("/n", make([]byte, full.bytes), recipes.Sequential)
			for ops := range slices.Chunk(slices.Repeat([]recipes.Op{create}, full.children), full.perMulti) {
				f.must(errorOf(c.Multi(f.ctx, ops...)))
			}
			next, stop := iter.Pull2(c.WatchTree(f.ctx, "/"))
			defer stop()
			for _, change := range [][]recipes.Op{nil, {create, recipes.DeleteOp("/n0000000000", 0)}} {
				f.must(errorOf(c.Multi(f.ctx, change...)))
				tree, err, _ := next()
				f.must(err)
				f.wantText(len(tree), fmt.Sprint(full.children+1))
			}
			f.must(c.SetConfig(f.ctx, "/more", []byte{0}))
			_, err, _ := next()
			f.wantMention(err, "exceeds 100000 znodes or 256 MiB")
		})
	}
}
