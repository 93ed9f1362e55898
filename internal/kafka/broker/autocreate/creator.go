// Package autocreate creates the topics that a broker needs on demand: those that clients ask for under
// auto.create.topics.enable, those of Streams applications, and the internal topics of the coordinators and
// of tiered storage.
//
// In KRaft mode, a node that is alone in its cluster creates the internal topics with one replica. When more
// brokers join, it adds replicas up to the configured replication factor. This package calls that growth.
package autocreate

import (
	"cmp"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/audit"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/obs"
)

// maxWait bounds how long a request waits for a topic whose creation it triggered. After that the client is
// told that the topic does not exist yet, and asks again. Apache Kafka gives that answer without waiting.
const maxWait = time.Second

// Config connects a Creator to its broker.
type Config struct {
	NodeID meta.NodeID
	Node   *config.Server
	Image  func() *meta.Image
	FS     vfs.FS
	Log    *slog.Logger
	Audit  *audit.Trail // may be nil

	// Create carries out a CreateTopics request on behalf of the sender that its argument from identifies.
	// ToController sends a request to the active controller on the broker's own behalf. Both call reply once, on
	// any goroutine.
	Create       func(req kmsg.Request, from authorizer.Origin, reply func(kmsg.Response))
	ToController func(req kmsg.Request, reply func(kmsg.Response))

	TieredStorage bool // __remote_log_metadata is an internal topic too
}

// Creator creates topics on demand. It is safe for concurrent use.
type Creator struct {
	cfg          Config
	log          *slog.Logger  // rate-limited
	growthWakeup chan struct{} // wakes GrowInternalTopics
	createdAlone sync.Map      // names of the internal topics that were requested while isLoneNode was true
	requested    sync.Map      // the replication factor of the last request for each internal topic

	mu             sync.Mutex
	waitersByTopic map[string][]func() // the topics whose creation is under way, with their waiters
	deletedNames   map[string]bool     // at most maxDeletedNames
}

// New returns a Creator. It starts no goroutine.
func New(cfg Config) *Creator {
	return &Creator{
		cfg: cfg, log: obs.RateLimited(cfg.Log), growthWakeup: make(chan struct{}, 1),
		waitersByTopic: map[string][]func(){}, deletedNames: map[string]bool{},
	}
}

// addWaiter adds a waiter to each topic, and returns the topics whose creation is not yet under way.
func (c *Creator) addWaiter(topics []kmsg.CreateTopicsRequestTopic, waiter func()) (toCreate []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range topics {
		waiters, underway := c.waitersByTopic[t.Topic]
		if !underway {
			toCreate = append(toCreate, t.Topic)
		}
		c.waitersByTopic[t.Topic] = append(waiters, waiter)
	}
	return toCreate
}

// notifyWaiters ends the creation of topics, successful or not, and calls their waiters.
func (c *Creator) notifyWaiters(topics []string) {
	var waiters []func()
	c.mu.Lock()
	for _, t := range topics {
		waiters = append(waiters, c.waitersByTopic[t]...)
		delete(c.waitersByTopic, t)
	}
	c.mu.Unlock()
	for _, w := range waiters {
		w()
	}
}

// CreateByName calls Create for the named topics. An internal topic gets its own configuration, and any other
// topic gets the broker's default settings.
func (c *Creator) CreateByName(names []string, from authorizer.Origin, done func()) {
	topics := make([]kmsg.CreateTopicsRequestTopic, len(names))
	for i, name := range names {
		topics[i] = c.createRequestByName(name)
	}
	c.Create(topics, from, func(kmsg.Response) { done() })
}

// Create asks the controller for one or more topics, except for those whose creation is already under way. It
// calls done once, on any goroutine: when all have been created or refused, or after maxWait. done gets the
// response to this call's own request if that has arrived, and otherwise nil.
func (c *Creator) Create(
	topics []kmsg.CreateTopicsRequestTopic, from authorizer.Origin, done func(kmsg.Response),
) {
	var mu sync.Mutex
	var response kmsg.Response
	finish := sync.OnceFunc(func() {
		mu.Lock()
		resp := response
		mu.Unlock()
		done(resp)
	})
	timer := time.AfterFunc(maxWait, finish)
	var pending atomic.Int32
	pending.Store(int32(len(topics)))
	toCreate := c.addWaiter(topics, func() {
		if pending.Add(-1) == 0 {
			timer.Stop()
			finish()
		}
	})
	if len(toCreate) == 0 {
		return
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.SetVersion(7)
	req.TimeoutMillis = 30_000
	for _, t := range topics { // toCreate is in the same order as topics.
		if n := len(req.Topics); n < len(toCreate) && toCreate[n] == t.Topic {
			req.Topics = append(req.Topics, t)
		}
	}
	c.cfg.Create(req, from, func(resp kmsg.Response) {
		c.cfg.Audit.RecordAutoCreation(from, req, resp)
		c.logRefusals(resp)
		mu.Lock()
		response = resp
		mu.Unlock()
		c.notifyWaiters(toCreate)
	})
}

// createRequestByName returns the CreateTopics entry for a topic that is known only by its name.
func (c *Creator) createRequestByName(name string) kmsg.CreateTopicsRequestTopic {
	for _, internal := range c.internalTopics() {
		if internal.name == name {
			lone := c.isLoneNode()
			topic := internal.createRequest(lone)
			c.requested.Store(name, topic.ReplicationFactor)
			if lone {
				c.createdAlone.Store(name, true)
				assignAllTo(&topic, c.cfg.NodeID)
			}
			return topic
		}
	}
	return kmsg.CreateTopicsRequestTopic{
		Topic: name, NumPartitions: int32(c.topicDefault(setting.NumPartitions)),
		ReplicationFactor: int16(c.topicDefault(setting.DefaultReplicationFactor)),
	}
}

// RequestedInternalTopics yields the internal topics that this broker has tried to create.
func (c *Creator) RequestedInternalTopics(yield func(name string, replicas int16) bool) {
	c.requested.Range(func(name, replicas any) bool { return yield(name.(string), replicas.(int16)) })
}

// topicDefault returns the broker's own setting for topics that it creates on demand, or -1, which leaves the
// choice to the controller (KIP-1211).
func (c *Creator) topicDefault(key setting.Int) int {
	if !c.cfg.Node.IsSet(key) {
		return -1
	}
	return cmp.Or(c.cfg.Node.Int(key), 1)
}

// logRefusals logs the topics that could not be created because of their replication factor or a rule. The
// warning tells the operator why clients keep being told that a topic or a coordinator is not available.
func (c *Creator) logRefusals(resp kmsg.Response) {
	r, ok := resp.(*kmsg.CreateTopicsResponse)
	if !ok {
		return
	}
	for _, t := range r.Topics {
		switch code := kerr.Code(t.ErrorCode); {
		case t.ErrorMessage == nil:
		case code == kerr.PolicyViolation:
			c.log.Warn("a rule forbids the automatic creation of a topic", "topic", t.Topic, "error", *t.ErrorMessage)
		case code == kerr.InvalidConfig:
			c.log.Warn("cannot create a topic automatically with the settings for it", "topic", t.Topic, "error", *t.ErrorMessage)
		case code == kerr.InvalidReplicationFactor, code == kerr.InvalidReplicaAssignment:
			c.log.Warn("cannot create a topic automatically; start more brokers or lower its replication factor",
				"topic", t.Topic, "error", *t.ErrorMessage)
		}
	}
}
