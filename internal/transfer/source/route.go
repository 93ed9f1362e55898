package source

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/mirror"
)

const (
	// parallelFetchers are divided among the brokers, but each leader has at least one. A broker's send buffer
	// limits what one connection carries in a round trip, to about 100 KiB with Apache's default.
	parallelFetchers = maxResponses / 2
	// After each refreshInterval the next broker is asked, because a deposed leader may still answer.
	refreshInterval = 10 * time.Second
	// After silentAfter without a response, the router looks for other leaders, once in each routeInterval.
	silentAfter   = 3 * time.Second
	routeInterval = time.Second
)

// endpoint is what the partitions of one fetcher have in common.
type endpoint struct {
	address string
	byName  bool // Their topics have no ids.
}

func (r *Reader) routeUntilDone(ctx context.Context) {
	refreshed, inTurn := time.Now(), &rotation{client: r.client}
	for ctx.Err() == nil {
		refresh := time.Since(refreshed) >= refreshInterval
		due, wait := r.duePartitions(refresh)
		next := time.After(wait)
		if len(due) > 0 {
			var ask kmsg.Requestor = r.client // Only it learns of new brokers.
			if refresh {
				ask = inTurn
			}
			r.route(ctx, ask, due)
			clock.Sleep(ctx.Done(), minBackoff/2) // Failures come in bursts, which can share a request.
		}
		if refresh {
			refreshed = time.Now()
		}
		select {
		case <-ctx.Done():
		case <-r.wakeRouter:
		case <-next:
		}
	}
}

// duePartitions returns the partitions whose leaders should be looked up, and the time until the next are.
func (r *Reader) duePartitions(refresh bool) (due []claim, wait time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closeUnusedFetchers()
	now := time.Now()
	wait = routeInterval
	for _, p := range r.partitions {
		switch {
		case p.fetcher != nil:
			since := p.fetcher.waitingSince
			if refresh || !since.IsZero() && now.Sub(since) >= silentAfter {
				due = append(due, p.claim())
			}
		case p.stopped || r.undelivered[p.name] > 0: // Another fetcher could overtake those deliveries.
		case p.retryAt.After(now):
			wait = min(wait, p.retryAt.Sub(now))
		default:
			due = append(due, p.claim())
		}
	}
	return due, wait
}

// route looks up the leaders of partitions, and moves each partition to a fetcher of its leader.
func (r *Reader) route(ctx context.Context, ask kmsg.Requestor, due []claim) {
	// In this order, the partitions of a busy topic spread over the fetchers.
	slices.SortFunc(due, func(a, b claim) int { return a.name.Compare(b.name) })
	var topics []string
	for _, c := range due {
		topics = append(topics, c.name.Topic)
	}
	m, loadErr := loadMetadata(ctx, ask, topics)
	if ctx.Err() != nil {
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	stops := &delivery{}
	for _, c := range due {
		switch p := c.owner; {
		case r.partitions[p.name] != p || !c.stands():
		case p.fetcher != nil:
			if loadErr == nil && r.hasMoved(p, m) {
				// The cursor keeps the later epoch, since the next answer may come from the deposed leader.
				epoch := max(m.leaders[p.name].epoch, p.cursor.LeaderEpoch())
				_ = p.cursor.OnLeader(epoch, time.Now().UnixMilli()) // It refuses only earlier epochs.
				p.detach()
				clock.Wake(r.wakeRouter)
			}
		case loadErr != nil:
			r.fail(p, loadErr, stops)
		default:
			if err := r.attach(ctx, p, m); err != nil {
				r.fail(p, err, stops)
			}
		}
	}
	if len(stops.fetched) > 0 {
		r.goroutines.Go(func() { r.deliver(ctx, stops) })
	}
}

func (r *Reader) checkIdentity(p *partition, m *metadata) *mirror.Stop {
	expected := mirror.Identity{Cluster: r.config.ClusterID, Topic: p.topicID}
	return expected.Check(mirror.Identity{Cluster: m.clusterID, Topic: m.topics[p.name.Topic].TopicID})
}

// hasMoved reports whether the metadata has news that a partition's fetcher may never hear.
func (r *Reader) hasMoved(p *partition, m *metadata) bool {
	l, known := m.leaders[p.name]
	return known && l.epoch > p.cursor.LeaderEpoch() || r.checkIdentity(p, m) != nil
}

// attach gives a partition to the fetcher of its leader that has the fewest.
func (r *Reader) attach(ctx context.Context, p *partition, m *metadata) error {
	if stop := cmp.Or(r.checkIdentity(p, m), p.failedAudit); stop != nil {
		return stop
	}
	l, err := m.leaderOf(p.name)
	if err != nil {
		return err
	}
	if err := p.cursor.OnLeader(l.epoch, time.Now().UnixMilli()); err != nil {
		return err
	}
	topicID := mirror.TopicID(m.topics[p.name.Topic].TopicID)
	at := endpoint{address: m.addresses[l.id], byName: topicID == mirror.TopicID{}}
	full := len(r.fetchers[at]) >= max(parallelFetchers/len(m.addresses), 1)
	if !full && !slices.ContainsFunc(r.fetchers[at], (*fetcher).unused) {
		f, err := r.startFetcher(ctx, at)
		if err != nil {
			return err
		}
		r.fetchers[at] = append(r.fetchers[at], f)
	}
	f := slices.MinFunc(r.fetchers[at], func(a, b *fetcher) int { return len(a.partitions) - len(b.partitions) })
	f.partitions[p.name] = p
	p.fetcher, p.servedAt = f, time.Now()
	p.topicID = cmp.Or(p.topicID, topicID)
	clock.Wake(f.wake)
	return nil
}

// closeUnusedFetchers ends the fetchers that have had no partition for a while. The delay saves a failing
// partition from connecting anew for each attempt.
func (r *Reader) closeUnusedFetchers() {
	for at, fetchers := range r.fetchers {
		var kept []*fetcher
		for _, f := range fetchers {
			if f.unused() && time.Since(f.usedAt) > 2*maxBackoff {
				f.cancel()
			} else {
				kept = append(kept, f)
			}
		}
		r.fetchers[at] = kept
		if len(kept) == 0 {
			delete(r.fetchers, at)
		}
	}
}
