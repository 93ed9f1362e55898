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

// localServers coordinates the servers of a cluster that all start and stop with this process. Without it,
// each server would warn during the start and the stop that the others cannot be reached.
type localServers struct {
	// These barriers ensure that no server dials another before all servers of its kind (Kafka or ZooKeeper)
	// have bound their ports. The two kinds do not share a barrier, because a broker in ZooKeeper mode needs the
	// ensemble before it binds.
	kafkaOpened, zooKeeperOpened *barrier
	logs                         []*obs.Logs
}

func newLocalServers(nodes int) *localServers {
	return &localServers{kafkaOpened: newBarrier(nodes), zooKeeperOpened: newBarrier(nodes)}
}

// expectDisconnects lowers warnings about stopped peers to INFO. It is called before all servers are stopped.
func (s *localServers) expectDisconnects() {
	for _, logs := range s.logs {
		logs.LowerWarningsToInfo(reportsStoppedPeer)
	}
}

// reportsStoppedPeer reports whether a log record is a warning that is caused by the stop of another server.
// Most such warnings carry a connection error. There are two exceptions: Zab's warnings are recognized by
// their message alone, and a request to change an ISR fails with a timeout if the controller resigns.
func reportsStoppedPeer(r slog.Record) bool {
	found := strings.HasPrefix(r.Message, "dropping learner ") || r.Message == "looking for a leader"
	r.Attrs(func(a slog.Attr) bool {
		if err, ok := a.Value.Any().(error); ok {
			isConnectionError := peer.IsConnRefused(err) || peer.IsDisconnect(err)
			isISRTimeout := strings.HasPrefix(r.Message, "changing the ISR failed") &&
				errors.Is(err, kerr.RequestTimedOut)
			found = found || isConnectionError || isISRTimeout
		}
		return !found
	})
	return found
}

// barrier releases a fixed number of goroutines when the last has arrived.
type barrier struct {
	missing  atomic.Int32 // how many goroutines have not arrived yet
	complete chan struct{}
}

func newBarrier(parties int) *barrier {
	b := &barrier{complete: make(chan struct{})}
	b.missing.Store(int32(parties))
	return b
}

// arriveAndWait blocks until all parties have arrived, or until ctx ends, as it does if another server fails
// to start.
func (b *barrier) arriveAndWait(ctx context.Context) {
	if b.missing.Add(-1) == 0 {
		close(b.complete)
	}
	select {
	case <-b.complete:
	case <-ctx.Done():
	}
}
