package healthquery

import (
	"context"
	"slices"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/meta"
)

// maxRelayed bounds the silent brokers that one collection asks about, each for up to dialTimeout.
const maxRelayed = 3

// askAboutSilentBrokers lets a broker that answers count the connections of those that do not. A broker at
// its connection limit leaves clients waiting, but still admits other brokers to a listener of their own.
func (k *Collector) askAboutSilentBrokers(ctx context.Context, c *health.Cluster) {
	i := slices.IndexFunc(c.Brokers, func(b *health.Broker) bool { return b.Report != nil })
	if i < 0 || c.OriginObserves { // A node has used that listener itself.
		return
	}
	relay := k.Brokers.To(c.Brokers[i].ID, c.Brokers[i].Addr)
	asked := 0
	for _, b := range c.Brokers {
		// Once the listener's backlog is full too, a client cannot even connect.
		mayBeFull := b.Contact == health.Silent || b.Contact == health.NoConnection
		if !mayBeFull || asked == maxRelayed {
			continue
		}
		asked++
		if answer, _, err := Ask(ctx, relay, Question{ConnectionsOf: &b.ID}); err == nil {
			b.Connections = answer.Connections
		}
	}
}

// CountConnections answers Question.ConnectionsOf. It returns nil if the broker does not tell.
func (k *Collector) CountConnections(
	ctx context.Context, id meta.NodeID, addr string,
) *health.ConnectionCount {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	answer, _, err := Ask(ctx, k.Brokers.To(id, addr), Question{})
	if err != nil || answer.Report == nil {
		return nil
	}
	return &health.ConnectionCount{Open: answer.Report.Connections, Max: answer.Report.MaxConnections}
}
