package recipes_test

import (
	"bytes"
	"context"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/kalda/kalda/internal/zkclient"
	"github.com/kalda/kalda/recipes"
)

func TestParents_KeepAnotherClientsValue(t *testing.T) {
	withVirtualEnsemble(t, func(e *virtualEnsemble) {
		other := zkclient.Open(zkclient.Config{Servers: []string{e.leader + ":2181"}, Network: e.cluster.Net.Host("admin")})
		defer other.Close()
		lease := e.held(e.clientOf(0, e.leader).Lock(e.ctx, "/orders/1/lock"))
		_, err := other.Set(e.ctx, "/orders/1", []byte("paid"), -1)
		e.must(err)
		e.must(lease.Release(e.ctx))
		time.Sleep(5 * time.Second)
		if got, _, err := other.Get(e.ctx, "/orders/1", false); string(got) != "paid" {
			e.Errorf("the value is %q: %v", got, err)
		}
	})
}

func TestConfig_AddsNoChildToALeaf(t *testing.T) {
	f := newFixture(t)
	c := f.connect()
	f.must(c.SetConfig(f.ctx, f.path, nil))
	_, err := admin.Create(f.path+"/leaf", []byte{}, zk.FlagPersistent, zk.WorldACL(zk.PermAll))
	f.must(err)
	f.must(c.SetConfig(f.ctx, f.path+"/leaf", []byte("x")))
	f.must(admin.Delete(f.path+"/leaf", -1))
}

func TestParents_IdlePathKeepsItsACL(t *testing.T) {
	withVirtualEnsemble(t, func(e *virtualEnsemble) {
		owner := e.connectWith(recipes.Config{
			Servers: []string{e.leader + ":2181"}, Digest: "u:p", ACL: zk.DigestACL(zk.PermAll, "u", "p"),
			Dial: func(ctx context.Context, _, address string) (net.Conn, error) {
				return e.cluster.Net.Host("app").Dial(ctx, address)
			},
		})
		e.must(owner.Put(e.ctx, "/app/jobs", nil))
		item, err := owner.Take(e.ctx, "/app/jobs")
		e.must(err)
		e.must(item.Ack(e.ctx))
		time.Sleep(5 * time.Second)
		e.wantError(e.clientOf(0, e.leader).Put(e.ctx, "/app/jobs", nil), zk.ErrNoAuth)
		if left, err := owner.Members(e.ctx, "/app"); len(left) > 0 || err != nil {
			e.Errorf("left below /app: %v, %v", left, err)
		}
	})
}

// cancellingConn cancels a call while the request that creates /jobs is on its way.
type cancellingConn struct {
	net.Conn
	cancel context.CancelFunc
}

func (c cancellingConn) Write(request []byte) (int, error) {
	if bytes.Contains(request, []byte("/jobs\xff")) { // Its data is null.
		c.cancel()
		time.Sleep(time.Millisecond)
	}
	return c.Conn.Write(request)
}

func TestParents_CancelAndCloseLeaveNone(t *testing.T) {
	withVirtualEnsemble(t, func(e *virtualEnsemble) {
		locking, cancel := context.WithCancel(e.ctx)
		defer cancel()
		c, err := recipes.Connect(e.ctx, recipes.Config{
			Servers: []string{e.leader + ":2181"},
			Dial: func(ctx context.Context, _, address string) (net.Conn, error) {
				conn, err := e.cluster.Net.Host("app").Dial(ctx, address)
				return cancellingConn{conn, cancel}, err
			},
		})
		e.must(err)
		_, err = c.Lock(locking, "/jobs/lock")
		c.Close()
		e.wantError(err, context.Canceled)
		time.Sleep(5 * time.Second)
		if slices.Contains(e.list("/"), "jobs") {
			e.Error("/jobs is left")
		}
	})
}
