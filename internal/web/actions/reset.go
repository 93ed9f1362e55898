package actions

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

var errActive = conflict("The group is active. Stop all of its members first.")

// CheckStopped refuses a group that has members.
func CheckStopped(g *kafkaquery.Group) error {
	if g.State != "Empty" {
		return errActive
	}
	return nil
}

// Reset commits exactly the offsets of a plan, or refuses if the plan no longer fits. g has the group's
// current offsets. The coordinator refuses if a member has joined meanwhile.
func Reset(ctx context.Context, c *kafkaquery.Cluster, g *kafkaquery.Group, plan Plan) error {
	if err := CheckStopped(g); err != nil {
		return err
	}
	if err := plan.checkCurrent(ctx, c, g); err != nil {
		return err
	}
	req := plan.commitRequest(g.Name)
	if g.Type == kafkaquery.Share {
		req = plan.shareRequest(g.Name)
	}
	resp, err := c.Write(ctx, g.Coordinator, req)
	if err != nil {
		return err
	}
	switch done, code := countCommitted(resp); {
	case done == len(plan):
		return nil
	case done > 0 || code == kerr.None:
		return fmt.Errorf("%d of %d partitions were reset, and the others got %w: %w",
			done, len(plan), code, kafkaquery.ErrUncertain)
	case code == kerr.UnknownMemberID || code == kerr.NonEmptyGroup || code == kerr.RebalanceInProgress:
		return errActive
	default:
		return resultOf(int16(code), nil)
	}
}

func (p Plan) checkCurrent(ctx context.Context, c *kafkaquery.Cluster, g *kafkaquery.Group) error {
	committed := make(map[ident.TopicPartition]int64, len(g.Offsets))
	for _, o := range g.Offsets {
		committed[o.TopicPartition] = o.Committed
	}
	for _, m := range p {
		t := c.Image().Topic(m.Topic)
		offset, known := committed[m.TopicPartition]
		if t == nil || t.ID.String() != m.TopicID || !known || offset != m.From {
			return conflict("The group's offset in partition %d of %s has changed since the preview. Nothing was reset.", m.Partition, m.Topic)
		}
	}
	if err := p.loadLogs(ctx, c); err != nil {
		return err
	}
	for _, m := range p {
		if m.To < m.Start || m.To > m.End { // The consumer would follow its auto.offset.reset.
			return conflict("Partition %d of %s no longer has offset %d. Nothing was reset.", m.Partition, m.Topic, m.To)
		}
	}
	return nil
}

func (p Plan) commitRequest(group string) kmsg.Request {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = group
	for i, m := range p {
		if i == 0 || m.Topic != p[i-1].Topic {
			req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{Topic: m.Topic})
		}
		commit := kmsg.NewOffsetCommitRequestTopicPartition()
		commit.Partition, commit.Offset = m.Partition, m.To
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, commit)
	}
	return req
}

func (p Plan) shareRequest(group string) kmsg.Request {
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: group}
	for i, m := range p {
		if i == 0 || m.Topic != p[i-1].Topic {
			req.Topics = append(req.Topics, kmsg.AlterShareGroupOffsetsRequestTopic{Topic: m.Topic})
		}
		start := kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: m.Partition, StartOffset: m.To}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, start)
	}
	return req
}

// countCommitted returns the number of partitions without an error, and the first error.
func countCommitted(resp kmsg.Response) (done int, first kerr.Code) {
	count := func(code int16) {
		first = cmp.Or(first, kerr.Code(code))
		if code == 0 {
			done++
		}
	}
	switch resp := resp.(type) {
	case *kmsg.OffsetCommitResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				count(p.ErrorCode)
			}
		}
	case *kmsg.AlterShareGroupOffsetsResponse:
		first = kerr.Code(resp.ErrorCode)
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				count(p.ErrorCode)
			}
		}
	}
	return done, first
}
