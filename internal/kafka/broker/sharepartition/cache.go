package sharepartition

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/coordinator/interbroker"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// Config connects a Cache to its broker.
type Config struct {
	interbroker.Config

	MaxSessions int // group.share.max.share.sessions
	Persister   *Persister
	Metrics     *Metrics
	Now         func() time.Time // the wall clock, for record timestamps

	// Hosted returns this broker's replica of a partition, or nil.
	Hosted func(topic meta.UUID, n int32) *partition.Partition
	// GroupConfig and TopicConfig return effective configurations.
	GroupConfig func(img *meta.Image, group string) config.ShareConfig
	TopicConfig func(img *meta.Image, topic string) config.TopicConfig
	// Forward sends a request to the active controller and calls reply once.
	Forward func(req kmsg.Request, reply func(kmsg.Response))
}

// Cache holds the share sessions and share partitions of this broker. Lock order: Cache.mu, then
// Partition.mu.
type Cache struct {
	cfg         Config
	stop        chan struct{}
	deadLetters deadLetterQueues
	produces    interbroker.Queue[leaderRequest]
	listOffsets interbroker.Queue[leaderRequest]

	mu       sync.Mutex
	sessions map[Member]*Session
	groups   map[string]*shareGroup
	metrics  map[string]*GroupMetrics
}

// shareGroup is a group that has sessions here. Its partitions are dropped with its last session, because an
// administrator may reset their state at the coordinator while the group is empty.
type shareGroup struct {
	sessions   int
	partitions map[ident.TopicIDPartition]*Partition
	config     config.ShareConfig
	image      *meta.Image // the image from which config was computed
}

// NewCache returns an empty Cache.
func NewCache(cfg Config) *Cache {
	return &Cache{
		cfg: cfg, stop: make(chan struct{}),
		deadLetters: deadLetterQueues{byKey: map[share.Key]*deadLetterQueue{}},
		produces:    interbroker.NewQueue(cfg.Config, "dead-letters", sendEach),
		listOffsets: interbroker.NewQueue(cfg.Config, "share-lag", sendEach),
		sessions:    map[Member]*Session{}, groups: map[string]*shareGroup{}, metrics: map[string]*GroupMetrics{},
	}
}

// Close stops the lock timers and waits for the dead-letter writers. The next leader resumes their work.
func (c *Cache) Close() {
	c.deadLetters.mu.Lock() // No writer starts after this.
	if !c.closed() {
		close(c.stop)
	}
	c.deadLetters.mu.Unlock()
	c.EndSessions()
	c.produces.Close()
	c.listOffsets.Close()
	c.deadLetters.writers.Wait()
}

func (c *Cache) closed() bool {
	select {
	case <-c.stop:
		return true
	default:
		return false
	}
}

// await waits for the result of an asynchronous call, or for Close.
func (c *Cache) await(start func(done func(kerr.Code))) kerr.Code {
	result := make(chan kerr.Code, 1)
	start(func(code kerr.Code) { result <- code })
	select {
	case code := <-result:
		return code
	case <-c.stop:
		return kerr.RequestTimedOut
	}
}

// Partition returns a group's view of a partition, and starts loading it on first use. If the group has no
// session left, it returns nil, even if the code is None.
func (c *Cache) Partition(group string, id ident.TopicIDPartition) (*Partition, kerr.Code) {
	log, code := c.led(id)
	c.mu.Lock()
	g := c.groups[group]
	if g == nil {
		c.mu.Unlock()
		return nil, code
	}
	old := g.partitions[id]
	if old != nil && old.log == log && !old.stale() {
		c.mu.Unlock()
		return old, kerr.None
	}
	var p *Partition
	delete(g.partitions, id)
	if log != nil {
		p = newPartition(c, group, log, old)
		g.partitions[id] = p
	}
	c.mu.Unlock()
	if old != nil {
		old.close()
	}
	if p != nil {
		p.load()
	}
	return p, code
}

// led returns the replica of a partition if this broker leads it.
func (c *Cache) led(id ident.TopicIDPartition) (*partition.Partition, kerr.Code) {
	switch p := c.cfg.Hosted(id.TopicID, id.Partition); {
	case p == nil:
		return nil, cmp.Or(checkExists(c.cfg.Image(), id), kerr.NotLeaderOrFollower)
	case p.Offline():
		return nil, kerr.KafkaStorageError
	case !p.IsLeader(), p.Roles.LeadershipEnded():
		return nil, kerr.NotLeaderOrFollower
	default:
		return p, kerr.None
	}
}

func checkExists(img *meta.Image, id ident.TopicIDPartition) kerr.Code {
	switch t := img.TopicByID(id.TopicID); {
	case t == nil:
		return kerr.UnknownTopicID
	case t.Partition(id.Partition) == nil:
		return kerr.UnknownTopicOrPartition
	}
	return kerr.None
}

// Acknowledge applies a member's acknowledgements for one partition. It calls done once, on any goroutine,
// when they are stored or refused. done must not block.
func (c *Cache) Acknowledge(
	m Member, id ident.TopicIDPartition, acks []share.Ack, mayRenew bool, done func(Result),
) {
	if _, code := c.led(id); code != kerr.None {
		done(Result{Code: code})
		return
	}
	var p *Partition
	c.mu.Lock()
	if g := c.groups[m.Group]; g != nil {
		p = g.partitions[id]
	}
	c.mu.Unlock()
	renews := slices.ContainsFunc(acks, func(a share.Ack) bool {
		return slices.Contains(a.Types,
			share.AckRenew)
	})
	switch {
	case renews && !mayRenew:
		done(Result{Code: kerr.InvalidRequest})
	case renews && !c.GroupConfig(m.Group).Renew:
		done(Result{kerr.InvalidRecordState, "Renewing acquisition locks is not enabled for the group."})
	case p == nil:
		done(Result{kerr.UnknownTopicOrPartition, notHostedMessage})
	default:
		p.acknowledge(m.ID, acks, done)
	}
}

// RemoveTopics drops the partitions of deleted topics. A session keeps the ids of the partitions that it
// still fetches, so that its member gets the error.
func (c *Cache) RemoveTopics(topics []*partition.Topic) {
	if len(topics) == 0 {
		return
	}
	deleted := map[meta.UUID]bool{}
	for _, t := range topics {
		deleted[t.ID] = true
	}
	var dropped []*Partition
	c.mu.Lock()
	for _, g := range c.groups {
		for id, p := range g.partitions {
			if deleted[id.TopicID] {
				delete(g.partitions, id)
				dropped = append(dropped, p)
			}
		}
	}
	for _, s := range c.sessions {
		maps.DeleteFunc(s.known, func(id ident.TopicIDPartition, fetched bool) bool {
			return deleted[id.TopicID] && !fetched
		})
	}
	c.mu.Unlock()
	for _, p := range dropped {
		go p.close() // A read that hangs may hold its mutex, and the metadata must not wait.
	}
}

// GroupConfig returns a group's current configuration.
func (c *Cache) GroupConfig(group string) config.ShareConfig {
	img := c.cfg.Image()
	c.mu.Lock()
	defer c.mu.Unlock()
	g := c.groups[group]
	if g != nil && g.image == img {
		return g.config
	}
	cfg := c.cfg.GroupConfig(img, group)
	if img.Feature(meta.FeatureShare) < 2 {
		cfg.DeadLetters = config.DeadLetterConfig{}
	}
	if g != nil {
		g.config, g.image = cfg, img
	}
	return cfg
}

// Size counts the partitions that sessions refer to, and those that are loaded.
func (c *Cache) Size() (inSessions, loaded int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.sessions {
		inSessions += len(s.known)
	}
	for _, g := range c.groups {
		loaded += len(g.partitions)
	}
	return inSessions, loaded
}
