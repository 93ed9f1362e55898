package recipes_test

import (
	"bytes"
	"context"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/recipes"
)

var openACL = zk.WorldACL(zk.PermAll)

// withOperator also gives the test a client that is no recipe.
func withOperator(t *testing.T, test func(*virtualEnsemble, *zk.Conn)) {
	withVirtualEnsemble(t, func(e *virtualEnsemble) {
		dial := func(string, string, time.Duration) (net.Conn, error) {
			return e.cluster.Net.Host("admin").Dial(e.ctx, e.leader+":2181")
		}
		operator, _, err := zk.Connect([]string{"127.0.0.1"}, time.Minute, zk.WithDialer(dial), zk.WithLogInfo(false))
		e.must(err)
		defer time.Sleep(5 * time.Second) // Its goroutines end.
		defer operator.Close()
		test(e, operator)
	})
}

func (e *virtualEnsemble) succeeds(_ any, err error) {
	e.Helper()
	e.must(err)
}

// wantSwept checks the children of a znode after the clients' and the server's sweeps.
func (e *virtualEnsemble) wantSwept(path string, want ...string) {
	e.Helper()
	time.Sleep(10 * time.Second)
	if got := e.list(path); !slices.Equal(got, want) {
		e.Errorf("%s has %q, want %q", path, got, want)
	}
}

func TestSweep_KeepsWhatWasWrittenAfterTheCreatorHasGone(t *testing.T) {
	for name, put := range map[string]func(e *virtualEnsemble, operator *zk.Conn, top string){
		"this release": func(e *virtualEnsemble, _ *zk.Conn, top string) {
			producer := e.clientOf(0, e.leader)
			defer producer.Close()
			e.must(producer.Put(e.ctx, top+"/jobs", nil))
		},
		"containers of 0.4.0": func(e *virtualEnsemble, operator *zk.Conn, top string) {
			for _, dir := range []string{"", "/jobs", "/jobs/items"} {
				e.succeeds(operator.CreateContainer(top+dir, []byte{}, zk.FlagContainer, openACL))
			}
			e.succeeds(operator.Create(top+"/jobs/items/item-", nil, zk.FlagSequence, openACL))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withOperator(t, func(e *virtualEnsemble, operator *zk.Conn) {
				tops := []string{"/acl", "/empty", "/queue", "/unwritten", "/value"}
				for _, top := range tops {
					put(e, operator, top)
				}
				e.succeeds(operator.SetACL("/acl", zk.WorldACL(zk.PermAll&^zk.PermWrite), -1))
				e.succeeds(operator.Set("/empty", nil, -1))
				e.succeeds(operator.Set("/queue/jobs", []byte("x"), -1))
				e.succeeds(operator.Set("/value", []byte("x"), -1))
				worker := e.clientOf(0, e.leader)
				for _, top := range tops {
					item, err := worker.Take(e.ctx, top+"/jobs")
					e.must(err)
					e.must(item.Ack(e.ctx))
				}
				e.wantSwept("/", "acl", "empty", "queue", "value", "zookeeper")
			})
		})
	}
}

func TestSweep_AtCloseRemovesOnlyTheRecipesOwnParents(t *testing.T) {
	withOperator(t, func(e *virtualEnsemble, operator *zk.Conn) {
		c := e.clientOf(0, e.leader)
		e.succeeds(c.Join(e.ctx, "/app/own/group", recipes.Member{Name: "a"}))
		e.succeeds(operator.Create("/app/group", []byte{}, 0, openACL))
		e.succeeds(operator.Create("/app/lock", nil, 0, openACL))
		e.succeeds(operator.Create("/app/protected", []byte{}, 0, zk.WorldACL(zk.PermAll&^zk.PermAdmin)))
		e.succeeds(c.Join(e.ctx, "/app/group", recipes.Member{Name: "a"}))
		for _, lock := range []string{"/app/own/lock", "/app/lock", "/app/protected"} {
			e.held(c.Lock(e.ctx, lock))
		}
		time.Sleep(10 * time.Second)
		c.Close()
		e.wantSwept("/app", "group", "lock", "protected")
	})
}

// racingConn calls race before it sends the transaction that deletes /shop.
type racingConn struct {
	net.Conn
	race func()
}

func (c racingConn) Write(frame []byte) (int, error) {
	isChecked := int32At(frame, 8) == int32(jute.OpMulti) && int32At(frame, 12) == int32(jute.OpCheck)
	if isChecked && bytes.Contains(frame, []byte("/shop\x00")) {
		c.race()
	}
	return c.Conn.Write(frame)
}

func TestSweep_YieldsToAWriterAtTheLastMoment(t *testing.T) {
	for name, write := range map[string]func(*zk.Conn){
		"value": func(c *zk.Conn) { c.Set("/shop", []byte("x"), -1) },
		"child": func(c *zk.Conn) { c.Create("/shop/child", nil, 0, openACL) },
		"ACL":   func(c *zk.Conn) { c.SetACL("/shop", zk.DigestACL(zk.PermAll, "u", "p"), -1) },
	} {
		t.Run(name, func(t *testing.T) {
			withOperator(t, func(e *virtualEnsemble, operator *zk.Conn) {
				raced := make(chan struct{})
				race := sync.OnceFunc(func() {
					write(operator)
					close(raced)
				})
				c := e.connectWith(recipes.Config{
					Servers: []string{e.leader + ":2181"},
					Dial: func(ctx context.Context, _, address string) (net.Conn, error) {
						conn, err := e.cluster.Net.Host("app").Dial(ctx, address)
						return racingConn{conn, race}, err
					},
				})
				e.must(e.held(c.Lock(e.ctx, "/shop/lock")).Release(e.ctx))
				receive(e.fixture, raced)
				e.wantSwept("/", "shop", "zookeeper")
			})
		})
	}
}

func TestParents_NeedNoRightToWrite(t *testing.T) {
	f := newFixture(t)
	f.must(f.connect().SetConfig(f.ctx, f.path, nil))
	c := f.connectWith(recipes.Config{SessionTimeout: time.Minute, ACL: zk.WorldACL(zk.PermAll &^ zk.PermWrite)})
	f.held(c.Lock(f.ctx, f.path+"/a/b/lock"))
}
