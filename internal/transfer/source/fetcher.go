package source

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/ident"
)

const (
	fetchWait    = 500 * time.Millisecond
	fetchTimeout = 30 * time.Second
	// maxResponseBytes is the most that franz-go allows. It limits the size of a batch.
	maxResponseBytes = 1 << 30
	// A fetcher that has caught up with less than smallResponseBytes lets records collect for a moment. Both
	// sides do some work for every partition in every fetch.
	smallResponseBytes = 64 << 10
	linger             = 10 * time.Millisecond
	lingerPerPartition = 200 * time.Microsecond
	// starvedAfter is how long a partition may be behind without getting a batch, before it is asked for outside
	// the session.
	starvedAfter = time.Second
)

// fetcher fetches some partitions of one leader over one connection.
type fetcher struct {
	reader *Reader
	at     endpoint
	leader kmsg.Requestor
	wake   chan struct{}
	cancel context.CancelFunc

	// Reader.mu guards these.
	partitions   map[ident.TopicPartition]*partition
	usedAt       time.Time
	waitingSince time.Time // zero unless it waits for the broker
	limit        int       // the most bytes to ask for

	// Only its goroutine uses these.
	session         session
	claims          []claim // a buffer for plan
	starvedAt       time.Time
	lacksPurgedEnds bool // The broker does not know that extension.
}

// claim is a partition as it was when a request for it was made.
type claim struct {
	query
	owner    *partition
	routings int
	servedAt time.Time
	tiered   bool
}

func (p *partition) claim() claim {
	q := query{
		name: p.name, topicID: p.topicID,
		leaderEpoch: p.cursor.LeaderEpoch(), lastEpoch: -1, offset: p.cursor.FetchOffset(),
	}
	if last := p.cursor.Position().Last; last.End > 0 {
		q.lastEpoch = last.LeaderEpoch
	}
	return claim{q, p, p.routings, p.servedAt, p.cursor.Retention.Tiered}
}

// stands reports whether the response to the request still applies. The caller holds Reader.mu.
func (c claim) stands() bool { return c.owner.routings == c.routings }

func queriesOf(claims []claim) []query {
	queries := make([]query, len(claims))
	for i, c := range claims {
		queries[i] = c.query
	}
	return queries
}

// sortByService puts the partitions first that have waited longest.
func sortByService(claims []claim) {
	slices.SortFunc(claims, func(a, b claim) int {
		return cmp.Or(a.servedAt.Compare(b.servedAt), a.name.Compare(b.name))
	})
}

// startFetcher starts a fetcher with a client of its own, because a client has only one connection to each
// broker for fetches. A second goroutine calls the sink.
func (r *Reader) startFetcher(ctx context.Context, at endpoint) (*fetcher, error) {
	// Each of these clients calls its broker seed_0, so the caller's logger would confuse the brokers, and
	// report answers as missing. Status has the errors.
	client, err := NewClient(r.config.Options, kgo.SeedBrokers(at.address),
		kgo.RequestTimeoutOverhead(fetchTimeout), kgo.BrokerMaxReadBytes(maxResponseBytes), kgo.WithLogger(nil))
	if err != nil {
		return nil, fmt.Errorf("make a client for the broker at %s: %w", at.address, err)
	}
	fetchCtx, cancel := context.WithCancel(ctx)
	f := &fetcher{
		reader: r, at: at, leader: client.SeedBrokers()[0], wake: make(chan struct{}, 1), cancel: cancel,
		partitions: map[ident.TopicPartition]*partition{}, usedAt: time.Now(), limit: mirror.MinFetchBytes,
	}
	deliveries := make(chan *delivery)
	r.goroutines.Go(func() {
		defer client.Close()
		defer close(deliveries)
		f.run(fetchCtx, deliveries)
	})
	r.goroutines.Go(func() {
		for d := range deliveries {
			r.deliver(ctx, d)
		}
	})
	return f, nil
}

func (f *fetcher) unused() bool { return len(f.partitions) == 0 }

// task is what a fetcher does next.
type task int8

const (
	awaitPartitions task = iota
	askBounds
	fetchAll
	// fetchStarved asks only for partitions that are behind and get nothing. Others may crowd out their large or
	// remote batches. Or they have no batch left, which only an empty response to such a request can show.
	fetchStarved
)

func (f *fetcher) run(ctx context.Context, deliveries chan<- *delivery) {
	var next task
	for ctx.Err() == nil {
		var claims []claim
		var pause time.Duration
		d := &delivery{}
		next, claims = f.plan(next)
		switch next {
		case awaitPartitions:
			select {
			case <-f.wake:
			case <-ctx.Done():
			}
			continue
		case askBounds:
			f.checkBounds(ctx, claims, d)
		case fetchAll, fetchStarved:
			pause = f.fetch(ctx, next, claims, d)
		}
		deliveries <- d
		clock.Sleep(ctx.Done(), pause)
	}
}

// plan returns the next task with its partitions. Every other task is fetchAll, so that failing partitions
// cannot keep the fetcher from the others.
func (f *fetcher) plan(previous task) (task, []claim) {
	f.reader.mu.Lock()
	defer f.reader.mu.Unlock()
	if f.unused() {
		return awaitPartitions, nil
	}
	now := time.Now()
	f.usedAt = now
	f.claims = f.claims[:0]
	mayFetchStarved := previous == fetchAll && now.Sub(f.starvedAt) >= starvedAfter
	var unchecked, starved []claim
	for _, p := range f.partitions {
		if p.cursor.NeedsBounds() {
			unchecked = append(unchecked, p.claim())
			continue
		}
		f.claims = append(f.claims, p.claim())
		if mayFetchStarved && p.cursor.Behind() && now.Sub(p.servedAt) >= starvedAfter {
			starved = append(starved, p.claim())
		}
	}
	switch {
	case len(starved) > 0:
		// Taking only those that have waited about the longest leaves, in the end, those without batches.
		sortByService(starved)
		longest := now.Sub(starved[0].servedAt)
		f.starvedAt = now
		recent := func(c claim) bool { return now.Sub(c.servedAt) < longest/2 }
		return fetchStarved, slices.DeleteFunc(starved, recent)
	case len(unchecked) > 0 && (previous != askBounds || len(f.claims) == 0):
		f.waitingSince = now
		return askBounds, unchecked
	default:
		return fetchAll, f.claims
	}
}

func (f *fetcher) checkBounds(ctx context.Context, claims []claim, d *delivery) {
	boundsOf := broker{to: f.leader}.bounds(ctx, queriesOf(claims))
	f.reader.mu.Lock()
	defer f.reader.mu.Unlock()
	f.waitingSince = time.Time{}
	for _, c := range claims {
		if !c.stands() || ctx.Err() != nil {
			continue
		}
		bounds, err := boundsOf(c.name)
		if err == nil {
			err = c.owner.cursor.OnBounds(bounds, time.Now().UnixMilli())
		}
		if err != nil {
			f.fail(c.owner, err, d)
		}
	}
}

func (f *fetcher) fail(p *partition, err error, d *delivery) {
	f.reader.fail(p, fmt.Errorf("read from the broker at %s: %w", f.at.address, err), d)
}

// fetch sends one request and adds its results to d. It returns how long to pause before the next.
func (f *fetcher) fetch(ctx context.Context, kind task, claims []claim, d *delivery) time.Duration {
	select {
	case f.reader.responses <- struct{}{}:
	case <-ctx.Done():
		return 0
	}
	var req *kmsg.FetchRequest
	if kind == fetchAll {
		req = f.session.request(claims)
	} else {
		req = newFetchRequest()
		for _, c := range claims {
			addToFetch(req, c.query)
		}
	}
	d.reserved = f.setLimits(req, claims)

	sent := time.Now()
	resp, err := f.send(ctx, req)
	if ctx.Err() != nil {
		return 0
	}
	if kind == fetchAll {
		f.session.onResponse(resp)
	}
	r := &response{sent: sent, received: time.Now(), err: err, incremental: req.SessionEpoch > 0}
	if err == nil {
		r.decode(resp)
	}
	if kind == fetchStarved && err == nil && r.bytes == 0 && r.throttle == 0 {
		r.localStarts = new(broker{to: f.leader}.listOffsets(ctx, queriesOf(claims), localStartOffset))
	}
	f.askPurgedEnds(ctx, r, claims)
	hold, progressing := f.apply(r, claims, d)
	clock.Sleep(ctx.Done(), hold)
	if progressing || r.bytes >= smallResponseBytes {
		return r.throttle
	}
	interval := min(linger+time.Duration(len(claims))*lingerPerPartition, fetchWait)
	return max(r.throttle, interval-time.Since(sent))
}

// setLimits sets how much a request asks for and how long it waits. It returns the bytes that it reserved.
func (f *fetcher) setLimits(req *kmsg.FetchRequest, claims []claim) int {
	r := f.reader
	r.mu.Lock()
	defer r.mu.Unlock()
	all, busy := 0, 0
	for _, fetchers := range r.fetchers {
		all += len(fetchers)
		for _, other := range fetchers {
			if other.limit > mirror.MinFetchBytes && !other.unused() {
				busy++
			}
		}
	}
	size := r.budget.Reserve(f.limit, busy, all)
	wait := fetchWait
	if all > maxResponses*3/4 {
		wait /= 10 // Other fetchers may be waiting for this one's token.
	}
	// An empty partition should be reported at once. Only the first request for it needs to hurry.
	for _, c := range claims {
		if !c.owner.fetched {
			c.owner.fetched, wait = true, 0
		}
	}
	if req.SessionEpoch < 0 {
		wait = fetchWait // Some brokers give a read from remote storage no longer than this.
	}
	req.MaxBytes, req.MaxWaitMillis = int32(size), int32(wait.Milliseconds())
	f.waitingSince = time.Now()
	return size
}

func (f *fetcher) send(ctx context.Context, fetch *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	var req kmsg.Request = fetch
	if f.at.byName {
		req = cappedRequest{fetch, fetchNamesUntil}
	}
	untyped, err := f.leader.Request(ctx, req)
	if err != nil {
		return nil, err
	}
	resp := untyped.(*kmsg.FetchResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, err
	}
	return resp, nil
}
