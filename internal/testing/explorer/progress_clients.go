package explorer

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/share"
)

// What a progress step requires of producers and consumers, where no other step does all of it.

var errNotAssigned = errors.New("the member has no partition")

func (c *client) writeAndDelete(s Step) error {
	if err := c.writeOnce(s); err != nil {
		return err
	}
	return c.deleteRecords(s)
}

// transactAndRead commits a transaction, and waits until read_committed consumers get past it.
func (c *client) transactAndRead(s Step) error {
	if err := c.transact(s); err != nil {
		return err
	}
	topic := s.Text("topics")
	n := c.target(s, topic)
	if n == nil {
		return fmt.Errorf("%s has no leader", topic)
	}
	time.Sleep(100 * time.Millisecond) // The markers follow the reply.
	log, err := c.readLog(n, topic, true, 1<<20)
	if err == nil && log.lastStable < log.highWatermark {
		return fmt.Errorf("%s is stable up to offset %d of %d", topic, log.lastStable, log.highWatermark)
	}
	return err
}

// commitOnceAssigned commits as a member of a consumer group that has been given a partition.
func (c *client) commitOnceAssigned(s Step) error {
	if err := c.joinConsumer(s.Text("topic")); err != nil {
		return err
	}
	if !c.member.assigned {
		return errNotAssigned
	}
	c.member.protocol = s.Text("protocol")
	return c.commitOffset(s)
}

// writeAndAccept joins a new share group, and accepts a record. The group starts at the log's end, so the
// first attempt finds none.
func (c *client) writeAndAccept(s Step) error {
	topic := s.Text("topic")
	if !c.member.assigned {
		r, err := ask(c, offsetsTopic, &kmsg.ShareGroupHeartbeatRequest{
			GroupID: c.name, MemberID: c.name, SubscribedTopicNames: []string{topic},
		}, func(r *kmsg.ShareGroupHeartbeatResponse) int16 { return r.ErrorCode })
		if err != nil {
			return err
		}
		if a := r.body.Assignment; a == nil || len(a.TopicPartitions) == 0 {
			return errNotAssigned
		}
		c.member.assigned = true
	}
	if err := c.writeOnce(s); err != nil {
		return err
	}
	fetch := c.shareFetchRequest(c.name, topic)
	r, err := ask(c, topic, fetch, shareFetchCode)
	if err != nil {
		return err
	}
	offset, acquired := firstAcquired(r.body)
	if !acquired {
		return errors.New("the member gets no record")
	}
	_, err = call(c, r.node, acknowledgeRequest(fetch, share.AckAccept, offset), acknowledgeCode)
	return err
}
