package sharepartition

import (
	"errors"
	"sync"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/kerr"
)

// A share group may have a dead-letter topic (KIP-1191). A record that is rejected or reaches the delivery
// limit is archived only after a dead letter about it is committed there. While that topic is unavailable,
// the record waits. If the topic is misconfigured, the error is logged and the record is archived anyway, as
// in Apache Kafka.
//
// A dead letter can be written twice, if a response is lost or the leader fails before it has archived.

// deadLetterQueues holds the dead letters in flight. group.share.partition.max.record.locks bounds each
// queue.
type deadLetterQueues struct {
	mu      sync.Mutex
	byKey   map[share.Key]*deadLetterQueue
	writers sync.WaitGroup
}

// deadLetterQueue belongs to one share partition. It has its own goroutine until it is empty, so that an
// unavailable topic delays no other group.
type deadLetterQueue struct {
	source  *Partition // the newest: the partition may be loaded again before the queue is empty
	letters []share.DeadLetter
}

func (p *Partition) queueDeadLetters(letters []share.DeadLetter) {
	if len(letters) == 0 {
		return
	}
	queues := &p.cache.deadLetters
	queues.mu.Lock()
	defer queues.mu.Unlock()
	if p.cache.closed() || !p.leads() {
		return // The next leader finds them in the share state.
	}
	q := queues.byKey[p.key]
	if q == nil || q.source.leaderEpoch != p.leaderEpoch {
		q = &deadLetterQueue{}
		queues.byKey[p.key] = q
		queues.writers.Go(func() { p.cache.drainDeadLetters(q) })
	}
	q.source = p
	for _, l := range letters {
		q.add(l)
	}
}

// add queues the offsets of l that are not queued yet.
func (q *deadLetterQueue) add(l share.DeadLetter) {
	for queued := q.letters; l.First <= l.Last; {
		part := l
		for _, x := range queued {
			switch {
			case x.First <= part.First && part.First <= x.Last:
				part.Last = part.First - 1
				l.First = max(l.First, x.Last+1)
			case x.First > part.First:
				part.Last = min(part.Last, x.First-1)
			}
		}
		if part.First <= part.Last {
			q.letters = append(q.letters, part)
			l.First = part.Last + 1
		}
	}
}

func (c *Cache) drainDeadLetters(q *deadLetterQueue) {
	for {
		source, letters := c.nextDeadLetters(q)
		if source == nil {
			return
		}
		err := writeDeadLetters(source, letters)
		if errors.Is(err, errAbandoned) {
			continue
		}
		if err != nil {
			c.cfg.Log.Error("archiving records without writing them to the dead-letter topic",
				"group", source.key.Group, "partition", source.log.String(), "first", letters[0].First,
				"last", letters[len(letters)-1].Last, "error", err)
		}
		for source != nil {
			source.archive(letters)
			source = c.dequeueDeadLetters(q, source, len(letters))
		}
	}
}

// nextDeadLetters returns what is queued. If there is nothing left to do, it removes the queue.
func (c *Cache) nextDeadLetters(q *deadLetterQueue) (*Partition, []share.DeadLetter) {
	c.deadLetters.mu.Lock()
	defer c.deadLetters.mu.Unlock()
	if len(q.letters) > 0 && q.source.leads() && !c.closed() {
		return q.source, q.letters
	}
	if c.deadLetters.byKey[q.source.key] == q {
		delete(c.deadLetters.byKey, q.source.key)
	}
	return nil, nil
}

// dequeueDeadLetters removes the first n letters, which p has archived. If p was replaced meanwhile, it
// returns the replacement instead, which must archive them too.
func (c *Cache) dequeueDeadLetters(q *deadLetterQueue, p *Partition, n int) *Partition {
	c.deadLetters.mu.Lock()
	defer c.deadLetters.mu.Unlock()
	if q.source != p {
		return q.source
	}
	q.letters = q.letters[n:]
	return nil
}

// archive marks the records as done, and waits until that is stored or cannot be.
func (p *Partition) archive(letters []share.DeadLetter) {
	for {
		p.mu.Lock()
		plan := p.core.ArchiveDeadLetters(letters)
		p.mu.Unlock()
		if plan == nil {
			return
		}
		code := p.cache.await(func(done func(kerr.Code)) { p.persist(plan, func(r Result) { done(r.Code) }) })
		if code != kerr.CoordinatorNotAvailable || !p.leads() || !clock.Sleep(p.cache.stop, stateRetryPause) {
			return
		}
	}
}
