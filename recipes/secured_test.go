package recipes_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/kalda/kalda/embed"
	"github.com/kalda/kalda/recipes"
)

func TestSecuredEnsemble_ThroughLostRepliesAndRestarts(t *testing.T) {
	f := newFixture(t)
	zoo := embed.ZooKeeper(t, embed.Nodes(3), embed.Faults(), embed.TLS(), embed.User("app", "x"), embed.User("other", "y"))
	connect := func(user string) *recipes.Client {
		s, err := zoo.ClientSettings(user)
		f.must(err)
		c, err := recipes.Connect(f.ctx, recipes.Config{
			Servers: []string{zoo.Addr() + "/t/t"}, TLS: s.TLS, ACL: zk.AuthACL(zk.PermAll),
			SASL: recipes.DigestMD5{User: s.User, Password: s.Password}, SessionTimeout: time.Minute,
		})
		f.must(err)
		t.Cleanup(c.Close)
		return c
	}
	c := connect("app")
	f.wantError(errorOf(connect("other").Acquire(f.ctx, "/s", 1)), zk.ErrNoAuth)
	tree := pull(f, c.WatchTree(f.ctx, "/t"))
	for round, request := range []string{"create", "multi", "delete"} {
		f.wantText(describe(tree()), "[]")
		dropped, err := zoo.DropReply(request)
		f.must(err)
		sum, err := c.Add(f.ctx, "/n", 1)
		f.must(err)
		f.wantText(sum, fmt.Sprint(round+1))
		f.must(f.held(c.Acquire(f.ctx, "/s", 1)).Release(f.ctx))
		receive(f, dropped)

		f.must(c.Offer(f.ctx, "/q", nil))
		item, err := c.Take(f.ctx, "/q")
		f.must(err)
		f.must(zoo.Kill())
		f.must(zoo.Start(f.ctx))
		f.must(item.Ack(f.ctx))
		f.must(c.SetConfig(f.ctx, "/t", []byte(request)))
		f.wantText(describe(tree()), "[/t="+request+"]")
		f.must(c.Delete(f.ctx, "/t", recipes.AnyVersion))
	}
}
