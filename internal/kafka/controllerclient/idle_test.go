package controllerclient

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/kafka/controller"
	"github.com/kalda/kalda/internal/transport"
	"github.com/kalda/kalda/internal/transport/memnet"
)

// forgetfulNetwork silently loses what is written to the connections that were dialed before a drop.
type forgetfulNetwork struct {
	transport.Network
	drops atomic.Int32
}

type forgettableConn struct {
	net.Conn
	network  *forgetfulNetwork
	dialedAt int32
}

func (n *forgetfulNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := n.Network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return forgettableConn{conn, n, n.drops.Load()}, nil
}

func (c forgettableConn) Write(b []byte) (int, error) {
	if c.network.drops.Load() != c.dialedAt {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// The controller is elected again while the broker checks a connection that was dropped.
func TestARequestReachesAControllerOnceIfItIsReelectedDuringTheIdleCheck(t *testing.T) {
	for after := 50 * time.Millisecond; after < 2*time.Second; after += 100 * time.Millisecond {
		t.Run(after.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { reelectDuringIdleCheck(t, after) })
		})
	}
}

func reelectDuringIdleCheck(t *testing.T, after time.Duration) {
	network, q := memnet.New(), reelectedQuorum{make(chan struct{})}
	serveCreateTopics(t, network.Host("controller"))
	firewall := &forgetfulNetwork{Network: network.Host("broker")}
	c := New(Config{NodeID: 1, Network: firewall, Quorum: q})
	defer c.Close()
	create := func(topic string) {
		req := &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{{Topic: topic}}}
		if _, err := c.call(t.Context(), c.broker, req, controller.Origin{Internal: true}); err != nil {
			t.Error(err)
		}
	}
	create("first")
	time.Sleep(time.Minute)
	firewall.drops.Add(1)
	time.AfterFunc(after, func() { close(q.learnt) })
	create("second")
	time.Sleep(2 * time.Second)
}
