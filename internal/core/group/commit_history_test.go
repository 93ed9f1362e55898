package group

import (
	"testing"

	"github.com/kalda/kalda/internal/format/ident"
)

func TestRepeatedCommitKeepsTheTimeOfTheChange(t *testing.T) {
	g, tp := &group{offsets: map[ident.TopicPartition]*committedOffset{}}, ident.TopicPartition{Topic: "t", Partition: 0}
	for i, step := range []struct{ offset, at, changed int64 }{{5, 10, 10}, {5, 20, 10}, {6, 30, 30}} {
		g.replaceOffset(tp, &committedOffset{offset: step.offset, commitTime: step.at})
		if o := g.offsets[tp]; o.changeTime != step.changed || o.commits != int64(i+1) {
			t.Errorf("commit %d: %+v", i, o)
		}
	}
}
