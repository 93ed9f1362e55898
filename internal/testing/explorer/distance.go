package explorer

import (
	"math/rand/v2"
	"time"
)

// distantLatency is the one-way latency of a cluster with distant=1. Its controllers pipeline their fetches.
const distantLatency = 2 * time.Millisecond

// distantProperties make a controller that was away fetch a snapshot, in many chunks.
var distantProperties = []string{
	"metadata.log.max.record.bytes.between.snapshots=2000", "metadata.max.retention.bytes=1",
	"controller.quorum.fetch.snapshot.max.bytes=500",
}

// chooseDistance makes half of the clusters with several controllers distant. It has its own random numbers,
// so that the rest of a seed's schedule does not depend on it.
func (g *generator) chooseDistance(seed uint64) {
	const stream = 24
	if g.Cluster.Number("combined") > 1 && rand.New(rand.NewPCG(seed, stream)).IntN(2) == 0 {
		g.Cluster = append(g.Cluster, "distant=1")
	}
}
