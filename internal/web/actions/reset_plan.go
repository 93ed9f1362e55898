package actions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

// maxMoves bounds the partitions of one reset, all of which its preview shows.
const maxMoves = 5000

// Method is a way to choose new offsets.
type Method string

// The methods, and what Target.Value is for each.
const (
	ToEarliest Method = "earliest"
	ToLatest   Method = "latest"
	ToTime     Method = "time"   // milliseconds since 1970
	ToOffset   Method = "offset" // the offset
	ByShift    Method = "shift"  // what is added to the committed offset
)

// Target says where a reset leads.
type Target struct {
	Method Method
	Value  int64
}

// Move is the change of one partition's committed offset.
type Move struct {
	ident.TopicPartition
	TopicID    string
	From, To   int64 // From is Unknown without a commit
	Start, End int64 // of the log; not part of a plan's text
}

// Plan is a reset as it was previewed.
type Plan []Move

// PlanReset finds the new offsets for some of a group's partitions. It changes nothing. A shift leaves out
// the partitions without a commit.
func PlanReset(ctx context.Context, c *kafkaquery.Cluster, of []kafkaquery.Offset, to Target) (Plan, error) {
	var plan Plan
	for _, o := range of {
		t := c.Image().Topic(o.Topic)
		if t != nil && (o.HasCommit() || to.Method != ByShift) {
			plan = append(plan, Move{TopicPartition: o.TopicPartition, TopicID: t.ID.String(), From: o.Committed})
		}
	}
	if len(plan) == 0 || len(plan) > maxMoves {
		return nil, invalid("A reset takes 1 to %d of the group's partitions, and this one has %d.", maxMoves, len(plan))
	}
	// The ends come first. Then no record below them can be newer than a lookup by time that found nothing.
	err := plan.loadLogs(ctx, c)
	var byTime map[ident.TopicPartition]int64
	if err == nil && to.Method == ToTime {
		byTime, err = plan.offsetsAt(ctx, c, max(0, to.Value))
	}
	if err != nil {
		return nil, err
	}
	for i, m := range plan {
		plan[i].To = to.offsetFor(m, byTime[m.TopicPartition])
	}
	return plan, nil
}

// offsetFor returns the new offset, which is within the log. byTime is -1 if all records are older.
func (t Target) offsetFor(m Move, byTime int64) int64 {
	offset := m.End
	switch {
	case t.Method == ToEarliest:
		offset = m.Start
	case t.Method == ToTime && byTime >= 0:
		offset = byTime
	case t.Method == ToOffset:
		offset = t.Value
	case t.Method == ByShift:
		offset = m.From + min(t.Value, m.End-m.From) // The sum cannot overflow.
	}
	return max(m.Start, min(offset, m.End))
}

func (p Plan) loadLogs(ctx context.Context, c *kafkaquery.Cluster) error {
	starts, startErr := p.offsetsAt(ctx, c, kafkaquery.Earliest)
	ends, endErr := p.offsetsAt(ctx, c, kafkaquery.Latest)
	for i, m := range p {
		p[i].Start, p[i].End = starts[m.TopicPartition], ends[m.TopicPartition]
	}
	return cmp.Or(startErr, endErr)
}

func (p Plan) offsetsAt(
	ctx context.Context, c *kafkaquery.Cluster, timestamp int64,
) (map[ident.TopicPartition]int64, error) {
	partitions := make([]ident.TopicPartition, len(p))
	for i, m := range p {
		partitions[i] = m.TopicPartition
	}
	offsets, err := c.Offsets(ctx, partitions, timestamp)
	if err == nil && len(offsets) < len(p) {
		err = errors.New("a leader did not report all of its partitions")
	}
	return offsets, err
}

// Encode returns the text that the preview's form submits.
func (p Plan) Encode() string {
	moves := make([]string, len(p))
	for i, m := range p {
		moves[i] = fmt.Sprintf("%s %s %d %d %d", m.Topic, m.TopicID, m.Partition, m.From, m.To)
	}
	return strings.Join(moves, ",")
}

// DecodePlan reads what Encode has written.
func DecodePlan(text string) (plan Plan, err error) {
	for move := range strings.SplitSeq(text, ",") {
		var m Move
		_, err := fmt.Sscanf(move, "%s %s %d %d %d", &m.Topic, &m.TopicID, &m.Partition, &m.From, &m.To)
		inOrder := len(plan) == 0 || plan[len(plan)-1].Compare(m.TopicPartition) < 0
		if err != nil || !inOrder || len(plan) == maxMoves {
			return nil, invalid("The previewed offsets are malformed.")
		}
		plan = append(plan, m)
	}
	return plan, nil
}

// String lists the old and new offsets, so that the log tells how to undo a reset.
func (p Plan) String() string {
	moves := make([]string, len(p))
	for i, m := range p {
		moves[i] = fmt.Sprintf("%s-%d:%d->%d", m.Topic, m.Partition, m.From, m.To)
	}
	return strings.Join(moves, " ")
}
