package broker

import (
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
)

// autoCreateWait bounds how long a request waits for a topic that it caused to be made. Past it the client
// is told that the topic isn't there yet, as Apache tells at once, and asks again.
const autoCreateWait = time.Second

// creations are the topics that are being made on somebody's demand, each with those who wait for it.
type creations struct {
	log    *slog.Logger // rate-limited
	mu     sync.Mutex
	topics map[string][]func()
}

// join adds a waiter to each topic and returns the topics that nobody is making yet.
func (c *creations) join(topics []string, waiter func()) (fresh []string) {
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

// made takes topics out and calls those who wait for them.
func (c *creations) made(topics []string) {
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

// autoCreate is createOnDemand for topics with the broker's default settings.
func (b *Broker) autoCreate(names []string, from Origin, done func()) {
	topics := convertAll(names, func(name *string) kmsg.CreateTopicsRequestTopic { return b.newTopic(*name) })
	b.createOnDemand(topics, from, func(kmsg.Response) { done() })
}

// createOnDemand has the controller create topics that clients or coordinators want. A topic that is being
// created already is not asked for again. It calls done once, on any goroutine: when all were created or
// refused, or after autoCreateWait. done gets the response to this call's own request, if there is one by
// then.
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
	fresh := b.creating.join(names, gather(len(topics), func() {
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
		b.creating.made(fresh)
	})
}

// newTopic describes a topic that is created on demand.
func (b *Broker) newTopic(name string) kmsg.CreateTopicsRequestTopic {
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = name, b.cfg.DefaultPartitions, b.cfg.DefaultReplication
	for _, internal := range b.internalTopics() {
		if internal.name == name {
			lone := b.isLoneNode()
			if lone {
				b.createdAlone.Store(name, true)
			}
			return internal.creation(lone)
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
			b.creating.log.Warn("cannot create a topic on demand; start more brokers or lower its replication factor",
				"topic", t.Topic, "error", *t.ErrorMessage)
		}
	}
}
