package meta

import (
	"iter"
	"math/rand/v2"
	"slices"

	"github.com/kalda/kalda/internal/format/kerr"
)

// placer spreads replicas over racks and brokers, as Apache's striped placement does. From a random start,
// each partition begins one rack and one broker further than the previous one. So leaders and replicas are
// balanced, and no rack holds two replicas of a partition while another has none.
type placer struct {
	rand       *rand.Rand
	racks      []*rack
	nextRack   int // The rack of the next partition's first replica.
	brokers    int
	unfenced   int
	placed     int // The number of partitions placed so far.
	shuffledAt int // The value of placed at the last shuffle.
}

type rack struct {
	unfenced, fenced brokerRing
	nextLeader       int // The position in unfenced of this rack's next leader.
}

// brokerRing is a circular list of brokers. Each partition that takes any of them starts one position
// further.
type brokerRing struct {
	ids       []NodeID
	partition int // The number of the latest partition that took a broker, counted from 1.
	offset    int // The position at which that partition started.
	used      int // How many positions that partition has used.
}

func (l *brokerRing) take(partition int, taken []NodeID) (NodeID, bool) {
	if l.partition != partition && len(l.ids) > 0 {
		l.partition, l.used, l.offset = partition, 0, (l.offset+1)%len(l.ids)
	}
	for l.used < len(l.ids) {
		n := l.ids[(l.offset+l.used)%len(l.ids)]
		l.used++
		if !slices.Contains(taken, n) {
			return n, true
		}
	}
	return NoNode, false
}

func (l *brokerRing) shuffle(r *rand.Rand) {
	r.Shuffle(len(l.ids), func(i, j int) { l.ids[i], l.ids[j] = l.ids[j], l.ids[i] })
	l.offset = 0
	if len(l.ids) > 0 {
		l.offset = r.IntN(len(l.ids))
	}
}

// newPlacer returns a placer over the brokers that may get replicas now. A broker that has completed its
// controlled shutdown is fenced, and counts like any other that is down.
func (p *Planner) newPlacer() *placer {
	return newPlacer(p.Rand, func(yield func(*Broker) bool) {
		for b := range p.Image.Brokers() {
			shuttingDown := b.InControlledShutdown && !b.Fenced
			if !shuttingDown && !b.allCordoned() && !yield(b) {
				return
			}
		}
	})
}

func newPlacer(r *rand.Rand, brokers iter.Seq[*Broker]) *placer {
	pl := &placer{rand: r}
	byName := map[string]*rack{}
	for b := range brokers {
		k := byName[b.Rack]
		if k == nil {
			k = &rack{}
			byName[b.Rack] = k
		}
		pl.brokers++
		if b.Fenced {
			k.fenced.ids = append(k.fenced.ids, b.ID)
		} else {
			k.unfenced.ids = append(k.unfenced.ids, b.ID)
			pl.unfenced++
		}
	}
	for _, name := range sortedKeys(byName) {
		pl.racks = append(pl.racks, byName[name])
	}
	pl.shuffle()
	return pl
}

func (b *Broker) allCordoned() bool {
	if b == nil || len(b.CordonedLogDirs) == 0 || len(b.LogDirs) == 0 {
		return false
	}
	return !slices.ContainsFunc(b.LogDirs, func(d UUID) bool { return !slices.Contains(b.CordonedLogDirs, d) })
}

func (pl *placer) shuffle() {
	pl.shuffledAt = pl.placed
	for _, k := range pl.racks {
		k.unfenced.shuffle(pl.rand)
		k.fenced.shuffle(pl.rand)
	}
	if len(pl.racks) > 0 {
		pl.nextRack = pl.rand.IntN(len(pl.racks))
	}
}

// PlaceReplicas proposes replicas on the given brokers, in the way that a new topic gets them. It reads only
// each broker's ID, Rack and Fenced.
func PlaceReplicas(r *rand.Rand, brokers []*Broker, partitions, replicas int) ([][]NodeID, Failure) {
	return newPlacer(r, slices.Values(brokers)).spread(partitions, replicas)
}

func (pl *placer) place(partitions, replicas int) ([][]NodeID, Failure) {
	out, f := pl.spread(partitions, replicas)
	if !f.OK() {
		f = failf(f.Code, "Unable to replicate the partition %d time(s): %s", replicas, f.Message)
	}
	return out, f
}

func (pl *placer) spread(partitions, replicas int) ([][]NodeID, Failure) {
	fail := func(format string, args ...any) ([][]NodeID, Failure) {
		return nil, failf(kerr.InvalidReplicationFactor, format, args...)
	}
	switch {
	case replicas < 1:
		return fail("Invalid replication factor %d: the replication factor must be positive.", replicas)
	case pl.unfenced == 0:
		return fail("All brokers are currently fenced, or have all their log directories cordoned.")
	case replicas > pl.brokers:
		return fail("The target replication factor of %d cannot be reached because only %d broker(s) are registered or some brokers have all their log directories cordoned.", replicas, pl.brokers)
	}
	out := make([][]NodeID, partitions)
	for i := range out {
		if pl.shufflesBefore(i) {
			pl.shuffle()
		}
		out[i] = pl.placePartition(replicas)
	}
	return out, Failure{}
}

// shufflesBefore reports whether the brokers get a new order before a topic's nth new partition. A round has
// one partition for each unfenced broker, and a shuffle within a topic's round would let a broker lead twice.
// A topic continues an unfinished round of the same request, so that small topics are even in sum too.
func (pl *placer) shufflesBefore(n int) bool {
	if n == 0 {
		n = pl.placed - pl.shuffledAt
	}
	return n > 0 && n%pl.unfenced == 0 && pl.unfenced > 1
}

func (pl *placer) placePartition(replicas int) []NodeID {
	pl.placed++
	out := make([]NodeID, 0, replicas)
	first := pl.nextRack
	for {
		// The first replica is the leader. It has a rotation of its own, so that the brokers of a rack lead equally
		// often.
		if k := pl.racks[first]; len(k.unfenced.ids) > 0 {
			out = append(out, k.unfenced.ids[k.nextLeader%len(k.unfenced.ids)])
			k.nextLeader++
			break
		}
		first = (first + 1) % len(pl.racks)
	}
	for at, skipped := pl.nextRack, false; len(out) < replicas; at = (at + 1) % len(pl.racks) {
		if at == first && !skipped {
			skipped = true
			continue
		}
		k := pl.racks[at]
		if n, ok := k.unfenced.take(pl.placed, out); ok {
			out = append(out, n)
		} else if n, ok := k.fenced.take(pl.placed, out); ok {
			out = append(out, n)
		}
	}
	pl.nextRack = (pl.nextRack + 1) % len(pl.racks)
	return out
}
