package pages

import (
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

func TestProgressOfAMove(t *testing.T) {
	type sizes = map[meta.NodeID]map[ident.TopicPartition]int64
	p := ident.TopicPartition{Topic: "t"}
	move := kafkaquery.Move{TopicPartition: p, Adding: []meta.NodeID{2, 3, 4, 5}}
	topic := &meta.Topic{Partitions: []*meta.Partition{{Leader: 1, ISR: []meta.NodeID{1, 2}}}}
	for name, c := range map[string]struct {
		sizes         sizes
		left, percent int64
	}{
		"in sync, half, not begun, larger": {sizes{1: {p: 100}, 2: {p: 9}, 3: {p: 50}, 4: {}, 5: {p: 120}}, 150, 62},
		"empty":                            {sizes{1: {p: 0}, 3: {}, 4: {}, 5: {}}, 0, 100},
		"a target is silent":               {sizes{1: {p: 100}, 3: {}, 4: {}}, -1, -1},
		"the leader is silent":             {sizes{3: {}, 4: {}, 5: {}}, -1, -1},
	} {
		if row := newMoveRow(move, topic, c.sizes); row.Left != c.left || row.Percent != c.percent {
			t.Errorf("%s: %d bytes left, %d%% copied", name, row.Left, row.Percent)
		}
	}
}
