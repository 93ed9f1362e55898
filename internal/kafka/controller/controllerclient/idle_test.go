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

// droppingNetwork acts like a firewall that forgets its connections. It silently discards what is written to
// a connection that was dialed before the latest drop.
type droppingNetwork struct {
	transport.Network
	drops atomic.Int32
}

type droppableConn struct {
	net.Conn
	network  *droppingNetwork
	dialedAt int32
}

func (n *droppingNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := n.Network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return droppableConn{conn, n, n.drops.Load()}, nil
}

func (c droppableConn) Write(b []byte) (int, error) {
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
	firewall := &droppingNetwork{Network: network.Host("broker")}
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
	time.AfterFunc(after, func() { close(q.reelected) })
	create("second")
	time.Sleep(2 * time.Second)
}
