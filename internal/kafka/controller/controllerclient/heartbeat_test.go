package controllerclient

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/kafka/wire"
	"github.com/kalda/kalda/internal/transport/memnet"
)

var oneLeader = fixedQuorum{Leader: 4, LeaderAddr: "controller:1", Epoch: 1}

// serveAfter calls handle for each request, including ApiVersions, and then answers it.
func serveAfter(t *testing.T, host *memnet.Host, handle func(kmsg.Key)) {
	s, err := wire.Listen(wire.Config{Network: host, Listeners: []wire.Listener{{Name: "L", Port: 1}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Shutdown(t.Context()) })
	var apis []wire.API
	for _, key := range []kmsg.Key{kmsg.ApiVersions, kmsg.BrokerHeartbeat} {
		apis = append(apis, wire.API{Key: int16(key), Access: wire.Public, Serve: func(r *wire.Request) {
			handle(key)
			resp := key.Response()
			if versions, ok := resp.(*kmsg.ApiVersionsResponse); ok {
				versions.ApiKeys = r.Conn.Table().APIVersions()
			}
			r.Reply(resp)
		}})
	}
	if err := s.Serve("L", wire.NewTable(apis...)); err != nil {
		t.Fatal(err)
	}
}

// Each request waits in the controller's queue. The loop is that of lifecycle.Broker.
func TestASlowControllerGetsAHeartbeatInEachSession(t *testing.T) {
	const session, interval, queued = 9 * time.Second, 5 * time.Second, 2100 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		network, heard := memnet.New(), time.Now()
		serveAfter(t, network.Host("controller"), func(key kmsg.Key) {
			if time.Sleep(queued); key == kmsg.BrokerHeartbeat {
				if gap := time.Since(heard); gap > session {
					t.Errorf("no heartbeat for %v", gap)
				}
				heard = time.Now()
			}
		})
		c := New(Config{NodeID: 1, Network: network.Host("broker"), Quorum: oneLeader})
		defer c.Close()
		for range 6 {
			ctx, cancel := context.WithTimeout(t.Context(), session/2)
			_, err := c.Call(ctx, kmsg.NewPtrBrokerHeartbeatRequest())
			if cancel(); err == nil {
				time.Sleep(interval)
			}
		}
		time.Sleep(queued)
	})
}
