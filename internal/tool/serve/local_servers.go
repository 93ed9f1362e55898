package serve

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/peer"
)

// localServers are the servers of a cluster that all start and stop with this process. Each of them would
// otherwise warn that the others cannot be reached.
type localServers struct {
	// No server dials another before all servers of its kind have bound their ports. Kafka and ZooKeeper do not
	// wait for each other, because a broker in ZooKeeper mode needs the ensemble before it binds.
	kafkaOpened, zooKeeperOpened *barrier
	logs                         []*obs.Logs
}

func newLocalServers(nodes int) *localServers {
	return &localServers{kafkaOpened: newBarrier(nodes), zooKeeperOpened: newBarrier(nodes)}
}

// expectDisconnects lowers warnings about stopped peers to INFO. It is called before all servers are stopped.
func (s *localServers) expectDisconnects() {
	for _, logs := range s.logs {
		logs.Expect(reportsStoppedPeer)
	}
}

// reportsStoppedPeer recognizes the warnings that another server's stop causes. Most carry the connection's
// error, but Zab's are plain text, and a controller that resigns leaves a change of an ISR unanswered.
func reportsStoppedPeer(r slog.Record) bool {
	found := strings.HasPrefix(r.Message, "dropping learner ") || r.Message == "looking for a leader"
	r.Attrs(func(a slog.Attr) bool {
		if err, ok := a.Value.Any().(error); ok {
			found = found || peer.IsConnRefused(err) || peer.IsDisconnect(err) ||
				strings.HasPrefix(r.Message, "changing the ISR failed") && errors.Is(err, kerr.RequestTimedOut)
		}
		return !found
	})
	return found
}

// barrier releases a fixed number of goroutines when the last has arrived.
type barrier struct {
	missing  atomic.Int32
	complete chan struct{}
}

func newBarrier(parties int) *barrier {
	b := &barrier{complete: make(chan struct{})}
	b.missing.Store(int32(parties))
	return b
}

// arriveAndWait also returns when ctx ends, as it does if another server fails to start.
func (b *barrier) arriveAndWait(ctx context.Context) {
	if b.missing.Add(-1) == 0 {
		close(b.complete)
	}
	select {
	case <-b.complete:
	case <-ctx.Done():
	}
}
