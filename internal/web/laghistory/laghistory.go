// Package laghistory samples the lag of the few groups that people have recently looked at in the console.
//
// Kafka keeps no past commits, so a graph of lag needs samples. To sample every group would cost work in
// every cluster, also where nobody opens the console. So a group is sampled from when a page asks for it
// until no page has done so for an hour. While no group is watched, nothing runs.
//
// The samples are taken under the node's identity, and shared by all users. They are kept for each topic, so
// that a page can leave out the topics that its user may not see.
package laghistory

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/query/kafkaquery"
)

// The bounds of a Recorder, which then holds about 12 MiB of samples at most.
const (
	Interval   = 10 * time.Second
	MaxSamples = 360 // one hour
	MaxGroups  = 32  // Beyond that, the group that was looked at least recently is forgotten.
	MaxTopics  = 64  // of one group
	// MaxPartitions bounds the work of one sample. Callers do not watch a group that reads more. They may see
	// only a part of it, so the sample of such a group also leaves out the ages, each of which reads a log.
	MaxPartitions = 5000

	watchTime     = MaxSamples * Interval
	sampleTimeout = Interval / 2
)

// Sample is a group's lag in one topic. Each field may be kafkaquery.Unknown.
type Sample struct {
	Records int64
	Age     time.Duration
}

var unknown = Sample{kafkaquery.Unknown, kafkaquery.Unknown}

// History is the past lag of one group.
type History struct {
	// Topics has equally many samples for each topic. They are an Interval apart, and the oldest comes first.
	Topics map[string][]Sample
	// Unread has the samples of any topic that the group has not read: zero, or unknown where sampling failed.
	Unread []Sample
}

// Len returns the number of samples.
func (h History) Len() int { return len(h.Unread) }

// Source returns a group's lag in each of its topics, or nil if its offsets are not known.
type Source func(ctx context.Context, group, groupType string) map[string]Sample

// Recorder holds the histories of one node. It is safe for concurrent use.
type Recorder struct {
	running context.Context
	source  Source

	mu       sync.Mutex
	watches  map[string]*watch // by the group's name
	sampling bool              // whether the goroutine of run exists
}

type watch struct {
	History
	groupType string
	lookedAt  time.Time
}

// New returns a Recorder that samples at most until running ends.
func New(running context.Context, source Source) *Recorder {
	return &Recorder{running: running, source: source, watches: map[string]*watch{}}
}

// Watch has a group sampled for the next hour.
func (r *Recorder) Watch(group, groupType string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.watches[group] == nil {
		r.makeRoom()
		r.watches[group] = &watch{Topics: map[string][]Sample{}}
	}
	w := r.watches[group]
	w.groupType, w.lookedAt = groupType, time.Now()
	if !r.sampling {
		r.sampling = true
		go r.run()
	}
}

// makeRoom frees a place for a new watch. The caller holds mu.
func (r *Recorder) makeRoom() {
	if len(r.watches) < MaxGroups {
		return
	}
	byLastLook := func(a, b string) int { return r.watches[a].lookedAt.Compare(r.watches[b].lookedAt) }
	delete(r.watches, slices.MinFunc(slices.Collect(maps.Keys(r.watches)), byLastLook))
}

// History returns a copy of a group's samples. It is empty unless the group is watched.
func (r *Recorder) History(group string) History {
	r.mu.Lock()
	defer r.mu.Unlock()
	w := r.watches[group]
	if w == nil {
		return History{}
	}
	h := History{Unread: slices.Clone(w.Unread), Topics: make(map[string][]Sample, len(w.Topics))}
	for topic, samples := range w.Topics {
		h.Topics[topic] = slices.Clone(samples)
	}
	return h
}

func (r *Recorder) run() {
	ticker := time.NewTicker(Interval)
	defer ticker.Stop()
	for r.sampleAll() {
		select {
		case <-ticker.C:
		case <-r.running.Done():
			return
		}
	}
}

// sampleAll adds a sample to each watch. It returns false if none is left.
func (r *Recorder) sampleAll() bool {
	r.mu.Lock()
	maps.DeleteFunc(r.watches, func(_ string, w *watch) bool { return time.Since(w.lookedAt) > watchTime })
	watches := maps.Clone(r.watches)
	r.sampling = len(watches) > 0
	r.mu.Unlock()

	ctx, cancel := context.WithTimeout(r.running, sampleTimeout)
	defer cancel()
	for group, w := range watches { // The random order shares the time fairly if it runs out.
		r.mu.Lock()
		groupType := w.groupType
		r.mu.Unlock()
		var lag map[string]Sample
		if ctx.Err() == nil {
			lag = r.source(ctx, group, groupType)
		}
		r.mu.Lock()
		w.add(lag)
		r.mu.Unlock()
	}
	return len(watches) > 0
}

// add appends a result of a Source.
func (w *watch) add(lag map[string]Sample) {
	for topic, samples := range w.Topics {
		_, isRead := lag[topic]
		if lag != nil && !isRead && !slices.ContainsFunc(samples, hasLag) {
			delete(w.Topics, topic)
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(lag)) {
		if _, isKept := w.Topics[topic]; !isKept && len(w.Topics) < MaxTopics {
			w.Topics[topic] = append(make([]Sample, 0, MaxSamples), w.Unread...)
		}
	}
	for topic, samples := range w.Topics {
		w.Topics[topic] = push(samples, In(lag, topic))
	}
	w.Unread = push(w.Unread, In(lag, ""))
}

// In returns one topic's share of a result of a Source.
func In(lag map[string]Sample, topic string) Sample {
	if lag == nil {
		return unknown
	}
	return lag[topic]
}

func push(samples []Sample, newest Sample) []Sample {
	if len(samples) == MaxSamples {
		samples = slices.Delete(samples, 0, 1)
	}
	return append(samples, newest)
}

func hasLag(s Sample) bool { return s.Records > 0 }
