package controllerclient

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/kafka/controller"
	"github.com/kalda/kalda/internal/kafka/wire"
	"github.com/kalda/kalda/internal/quorum"
	"github.com/kalda/kalda/internal/transport/memnet"
)

// fixedQuorum is a Quorum whose status never changes.
type fixedQuorum quorum.Status

func (q fixedQuorum) Status() quorum.Status { return quorum.Status(q) }

func (q fixedQuorum) Await(ctx context.Context, ok func(quorum.Status) bool) (quorum.Status, error) {
	if ok(q.Status()) {
		return q.Status(), nil
	}
	<-ctx.Done()
	return q.Status(), ctx.Err()
}

func TestAReelectedControllerHasTimeToAnswer(t *testing.T) {
	const timeout = time.Minute
	for name, tc := range map[string]struct {
		now  fixedQuorum
		want time.Duration
	}{
		"same epoch":     {fixedQuorum{Leader: 4, Epoch: 1}, timeout},
		"same leader":    {fixedQuorum{Leader: 4, Epoch: 2}, reelectionGrace},
		"another leader": {fixedQuorum{Leader: 5, Epoch: 2}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			c, start := &Client{cfg: Config{Quorum: tc.now}}, time.Now()
			c.awaitReplacement(ctx, quorum.Status{Leader: 4, Epoch: 1})
			if got := time.Since(start); got != tc.want {
				t.Errorf("%s: the attempt ended after %v of virtual time, want %v", name, got, tc.want)
			}
		})
	}
}

// reelectedQuorum reports the same leader in the next epoch once its channel is closed.
type reelectedQuorum struct{ reelected chan struct{} }

func (q reelectedQuorum) Status() quorum.Status {
	select {
	case <-q.reelected:
		return quorum.Status{Leader: 4, LeaderAddr: "controller:1", Epoch: 2}
	default:
		return quorum.Status{Leader: 4, LeaderAddr: "controller:1", Epoch: 1}
	}
}

func (q reelectedQuorum) Await(ctx context.Context, ok func(quorum.Status) bool) (quorum.Status, error) {
	if s := q.Status(); ok(s) {
		return s, nil
	}
	select {
	case <-q.reelected:
	case <-ctx.Done():
	}
	return fixedQuorum(q.Status()).Await(ctx, ok)
}

// serveCreateTopics answers each request after 90 ms, and fails the test if a topic is created twice.
func serveCreateTopics(t *testing.T, host *memnet.Host) {
	s, err := wire.Listen(wire.Config{Network: host, Listeners: []wire.Listener{{Name: "L", Port: 1}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Shutdown(t.Context()) })
	var created sync.Map
	err = s.Serve("L", wire.NewTable(
		wire.API{Key: int16(kmsg.ApiVersions), Access: wire.Public, Serve: func(r *wire.Request) {
			r.Reply(&kmsg.ApiVersionsResponse{ApiKeys: r.Conn.Table().APIVersions()})
		}},
		wire.API{Key: int16(kmsg.CreateTopics), Max: 7, Access: wire.Public, Serve: func(r *wire.Request) {
			if req := kmsg.NewPtrCreateTopicsRequest(); r.Decode(req) {
				if _, exists := created.LoadOrStore(req.Topics[0].Topic, true); exists {
					t.Errorf("topic %s was requested again", req.Topics[0].Topic)
				}
				time.Sleep(90 * time.Millisecond)
				r.Reply(kmsg.NewPtrCreateTopicsResponse())
			}
		}},
	))
	if err != nil {
		t.Fatal(err)
	}
}

// Requests have piled up while the controller restarted, and it needs longer than reelectionGrace to answer
// them all.
func TestABacklogReachesAReelectedControllerOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, q := memnet.New(), reelectedQuorum{make(chan struct{})}
		serveCreateTopics(t, network.Host("controller"))
		c := New(Config{NodeID: 1, Network: network.Host("broker"), Quorum: q})
		defer c.Close()
		var calls sync.WaitGroup
		for i := range 60 {
			calls.Go(func() {
				req := &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{{Topic: strconv.Itoa(i)}}}
				if _, err := c.call(t.Context(), c.clients, req, controller.Origin{Internal: true}); err != nil {
					t.Error(err)
				}
			})
		}
		time.Sleep(50 * time.Millisecond)
		close(q.reelected)
		calls.Wait()
	})
}
