package pages

import (
	"context"
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

type moveList struct {
	Moves []moveRow
	Left  int64
	Pager pager
}

// moveRow estimates a move's progress from the sizes of its replicas. Each figure may be unknown.
type moveRow struct {
	kafkaquery.Move
	Size, Left, Percent int64
}

var moveColumns = columns[moveRow]{
	"topic":    func(a, b moveRow) int { return a.Compare(b.TopicPartition) },
	"size":     by(func(m moveRow) int64 { return m.Size }),
	"left":     by(func(m moveRow) int64 { return m.Left }),
	"progress": by(func(m moveRow) int64 { return m.Percent }),
}

func movesPage(ctx context.Context, r *request) (any, error) {
	err := r.needsCluster() // as for ListPartitionReassignments
	if err != nil {
		return nil, err
	}
	moves := r.cluster.Moves()
	if r.Kafka.Controller != nil {
		if moves, err = r.cluster.AskForMoves(ctx, r.Kafka.Controller()); err != nil {
			return nil, err
		}
	}
	list := new(moveList)
	if len(moves) == 0 {
		return list, nil
	}
	partitions := make([]ident.TopicPartition, len(moves))
	for i, m := range moves {
		partitions[i] = m.TopicPartition
	}
	sizes, err := r.cluster.ReplicaSizes(ctx, partitions)
	r.warn(err)
	rows := make([]moveRow, len(moves))
	for i, m := range moves {
		rows[i] = newMoveRow(m, r.cluster.Image().Topic(m.Topic), sizes)
		list.Left = addKnown(list.Left, rows[i].Left)
	}
	slices.SortFunc(rows, moveColumns["topic"])
	moveColumns.sort(r, rows)
	list.Moves, list.Pager = paginate(r, "page", rows)
	return list, nil
}

func newMoveRow(
	m kafkaquery.Move, t *meta.Topic, sizes map[meta.NodeID]map[ident.TopicPartition]int64,
) moveRow {
	row := moveRow{m, kafkaquery.Unknown, kafkaquery.Unknown, kafkaquery.Unknown}
	if t == nil || t.Partition(m.Partition) == nil {
		return row
	}
	p := t.Partition(m.Partition)
	row.Size = orUnknown(sizes[p.Leader], m.TopicPartition)
	if row.Size < 0 {
		return row
	}
	var left int64
	for _, id := range m.Adding {
		switch ofBroker, answered := sizes[id]; {
		case slices.Contains(p.ISR, id):
		case !answered:
			return row
		default:
			left += max(0, row.Size-ofBroker[m.TopicPartition])
		}
	}
	row.Left, row.Percent = left, 100
	if left > 0 {
		total := row.Size * int64(len(m.Adding))
		row.Percent = 100 * (total - left) / total
	}
	return row
}
