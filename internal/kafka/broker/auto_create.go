package broker

import (
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
)

// maxWait bounds how long a request waits for a topic whose creation it triggered. After that the client is
// told that the topic does not exist yet, which Apache Kafka does at once, and asks again.
const autoCreateWait = time.Second

// creations are the topics that are being made on somebody's demand, each with those who wait for it.
type creations struct {
	log    *slog.Logger // rate-limited
	mu     sync.Mutex
	topics map[string][]func()
}

// addWaiter adds a waiter to each topic, and returns the topics whose creation is not yet under way.
func (c *creations) addWaiter(topics []string, waiter func()) (fresh []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.topics == nil {
		c.topics = map[string][]func(){}
	}
	for _, t := range topics {
		waiters, underway := c.topics[t]
		if !underway {
			fresh = append(fresh, t)
		}
		c.topics[t] = append(waiters, waiter)
	}
	return fresh
}

// notifyWaiters ends the creation of topics, successful or not, and calls their waiters.
func (c *creations) notifyWaiters(topics []string) {
	var waiters []func()
	c.mu.Lock()
	for _, t := range topics {
		waiters = append(waiters, c.topics[t]...)
		delete(c.topics, t)
	}
	c.mu.Unlock()
	for _, w := range waiters {
		w()
	}
}

// CreateByName is Create for topics with the broker's default settings, and for internal topics.
func (b *Broker) autoCreate(names []string, from Origin, done func()) {
	topics := convertAll(names, func(name *string) kmsg.CreateTopicsRequestTopic { return b.describeTopic(*name) })
	b.createOnDemand(topics, from, func(kmsg.Response) { done() })
}

// Create asks the controller for topics that clients or coordinators need, except for those whose creation is
// already under way. It calls done once, on any goroutine: when all have been created or refused, or after
// maxWait. done gets the response to this call's own request if that has arrived, and otherwise nil.
func (b *Broker) createOnDemand(
	topics []kmsg.CreateTopicsRequestTopic, from Origin, done func(kmsg.Response),
) {
	var mu sync.Mutex
	var response kmsg.Response
	finish := sync.OnceFunc(func() {
		mu.Lock()
		resp := response
		mu.Unlock()
		done(resp)
	})
	timer := time.AfterFunc(autoCreateWait, finish)
	names := convertAll(topics, func(t *kmsg.CreateTopicsRequestTopic) string { return t.Topic })
	fresh := b.creating.addWaiter(names, countdown(len(topics), func() {
		timer.Stop()
		finish()
	}))
	if len(fresh) == 0 {
		return
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.SetVersion(7)
	req.TimeoutMillis = 30_000
	for _, t := range topics { // fresh is in the same order.
		if n := len(req.Topics); n < len(fresh) && fresh[n] == t.Topic {
			req.Topics = append(req.Topics, t)
		}
	}
	create := b.cfg.Forward.Forward
	if b.cfg.ControlPlane != nil {
		create = b.cfg.ControlPlane.AutoCreate
	}
	create(req, from, func(resp kmsg.Response) {
		b.logRefusals(resp)
		mu.Lock()
		response = resp
		mu.Unlock()
		b.creating.notifyWaiters(fresh)
	})
}

// describeTopic returns the CreateTopics entry for a topic that is known only by its name.
func (b *Broker) describeTopic(name string) kmsg.CreateTopicsRequestTopic {
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = name, b.cfg.DefaultPartitions, b.cfg.DefaultReplication
	for _, internal := range b.internalTopics() {
		if internal.name == name {
			lone := b.isLoneNode()
			if lone {
				b.createdAlone.Store(name, true)
			}
			return internal.createRequest(lone)
		}
	}
	return t
}

// logRefusals explains why clients keep being told that a topic or a coordinator is not available.
func (b *Broker) logRefusals(resp kmsg.Response) {
	r, ok := resp.(*kmsg.CreateTopicsResponse)
	if !ok {
		return
	}
	for _, t := range r.Topics {
		if code := kerr.Code(t.ErrorCode); code == kerr.InvalidReplicationFactor && t.ErrorMessage != nil {
			b.creating.log.Warn("cannot create a topic automatically; start more brokers or lower its replication factor",
				"topic", t.Topic, "error", *t.ErrorMessage)
		}
	}
}
