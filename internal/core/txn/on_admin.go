package txn

import (
	"cmp"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/format/kerr"
)

func (c *Core) onDescribe(in *Describe) Output {
	s := c.get(in.ID)
	if s == nil {
		return &DescribeReply{Code: kerr.TransactionalIDNotFound}
	}
	return &DescribeReply{
		Timeout: time.Duration(s.timeoutMs) * time.Millisecond, Start: s.startTime,
		Summary: s.summary(in.ID), Topics: s.topics,
	}
}

func (s *txnState) summary(id string) Summary {
	return Summary{ID: id, ProducerID: s.producerID, Epoch: s.epoch, Status: s.status}
}

func (c *Core) onList(in *List) Output {
	out, now := &ListReply{}, cmp.Or(in.At, c.now).UnixMilli()
	c.ids.Scan(func(id string, s *txnState) bool {
		if in.matches(id, s, now) {
			out.IDs = append(out.IDs, s.summary(id))
		}
		return true
	})
	return out
}

// matches applies the filters. As in Apache Kafka, the duration counts from the start of the last
// transaction, even if that has ended, and an id without a transaction counts as very old.
func (in *List) matches(id string, s *txnState, now int64) bool {
	stateMatches := in.States == nil || slices.Contains(in.States, s.status)
	durationMatches := in.LongerThan < 0 || now-s.startTime > in.LongerThan.Milliseconds()
	if !stateMatches || !durationMatches {
		return false
	}
	producerMatches := in.ProducerIDs == nil || slices.Contains(in.ProducerIDs, s.producerID)
	return producerMatches && (in.Match == nil || in.Match(id))
}
