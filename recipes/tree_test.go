package recipes_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/recipes"
)

func describe(tree map[string]recipes.Znode) (znodes []string) {
	for _, path := range slices.Sorted(maps.Keys(tree)) {
		znodes = append(znodes, path+"="+string(tree[path].Data))
	}
	return znodes
}

func TestWatchTree(t *testing.T) {
	f := newFixture(t)
	c := f.connectBelowPath()
	next := pull(f, c.WatchTree(f.ctx, "/t"))
	after := func(want string, ops ...recipes.Op) {
		t.Helper()
		f.must(errorOf(c.Multi(f.ctx, ops...)))
		f.wantText(describe(next()), want)
	}
	create := func(path, data string) recipes.Op { return recipes.CreateOp(path, []byte(data), recipes.Persistent) }
	remove := func(path string) recipes.Op { return recipes.DeleteOp(path, recipes.AnyVersion) }
	after("[]")
	after("[/t= /t/a=1 /t/a/b=2]", create("/t", ""), create("/t/a", "1"), create("/t/a/b", "2"))
	after("[/t= /t/a=1 /t/a/b=3]", recipes.SetOp("/t/a/b", []byte("3"), 0))
	after("[/t= /t/a=4 /t/a/c=5]", remove("/t/a/b"), remove("/t/a"), create("/t/a", "4"), create("/t/a/c", "5"))
	after("[]", remove("/t/a/c"), remove("/t/a"), remove("/t"))
	after("[/t=6]", create("/t", "6"))
	f.wantText(describe(pull(f, c.WatchTree(f.ctx, "/"))()), "[/= /t=6]")

	f.must(errorOf(admin.Create(f.path+"/t/secret", nil, 0, zk.DigestACL(zk.PermAll, "u", "p"))))
	f.must(errorOf(c.Get(f.ctx, "/t")))
	for _, err := range c.WatchTree(f.ctx, "/t") {
		f.wantError(err, zk.ErrNoAuth)
		f.wantMention(err, "/t/secret")
	}
}

// The writes race with the reads of a distant watcher, which loses replies, connections and sessions.
func TestWatchTree_ConvergesThroughFaults(t *testing.T) {
	withOperator(t, func(e *virtualEnsemble, operator *zk.Conn) {
		c := e.clientOf(0, e.followers[0])
		e.cluster.Net.Delay("app", e.followers[0], 3*time.Millisecond)
		var latest atomic.Value
		go func() {
			for tree := range c.WatchTree(e.ctx, "/t") {
				latest.Store(describe(tree))
			}
		}()
		model, random := map[string]recipes.Znode{}, rand.New(rand.NewPCG(1, 1))
		for round := range 12 {
			c.partitioned.Store(round%4 == 3)
			c.loseReplyTo.Store(int32(jute.OpGetData) * int32(round%2))
			for step := range 80 {
				path, data := "/t", fmt.Append(nil, round, step)
				for range random.IntN(4) {
					path += fmt.Sprint("/", random.IntN(3))
				}
				if random.IntN(2) == 0 && operator.Delete(path, -1) == nil {
					delete(model, path)
				} else if errorOf(operator.Create(path, data, 0, openACL)) == nil || errorOf(operator.Set(path, data, -1)) == nil {
					model[path] = recipes.Znode{Data: data}
				}
				time.Sleep(time.Millisecond)
			}
			if c.partitioned.Load() {
				time.Sleep(time.Duration(4+round) * time.Second)
				c.partitioned.Store(false)
			}
			time.Sleep(10 * time.Second)
			e.wantText(latest.Load(), fmt.Sprint(describe(model)))
		}
	})
}

func TestWatches_DeliverChangedData(t *testing.T) {
	f := newFixture(t)
	c := f.connectBelowPath()
	f.must(errorOf(c.Join(f.ctx, "/group", recipes.Member{Name: "a"})))
	f.held(c.Campaign(f.ctx, "/election", recipes.Candidate{}))
	members, leader := pull(f, c.WatchMembers(f.ctx, "/group")), pull(f, c.WatchLeader(f.ctx, "/election"))
	znodes := []string{"/group/" + members()[0].Name, "/election/" + leader().Name}
	for _, data := range []string{"1", "2"} {
		for _, znode := range znodes {
			f.must(errorOf(c.Set(f.ctx, znode, []byte(data), recipes.AnyVersion)))
		}
		f.wantText(string(members()[0].Data), data)
		f.wantText(string(leader().Data), data)
	}
}
