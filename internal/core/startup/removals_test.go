package startup

import (
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/record"
)

func TestRemovals_OnlyAnUnseenRecordDeletesATopic(t *testing.T) {
	id := meta.UUID{7}
	for name, c := range map[string]struct {
		lastSeen int64
		snapshot bool
		folder   replicaKey
		want     Fate
	}{
		"deleted while down":      {2, false, replicaKey{t0, id}, TopicDeleted},
		"absent from a snapshot":  {2, true, replicaKey{t0, id}, NotRemoved},
		"seen by the last run":    {3, false, replicaKey{t0, id}, NotRemoved},
		"unknown last run":        {0, false, replicaKey{t0, id}, NotRemoved},
		"another topic id":        {2, false, replicaKey{t0, meta.UUID{8}}, NotRemoved},
		"no topic id":             {2, false, replicaKey{t0, meta.UUID{}}, NotRemoved},
		"a copy under a new name": {2, false, replicaKey{ident.TopicPartition{Topic: "copy"}, id}, NotRemoved},
	} {
		s := newSite()
		s.plan(t)
		r := NewRemovals(1, c.lastSeen)
		r.Observe(s.Image, s.Image.DeltaFromEmpty())
		image, delta, err := s.Image.Apply(3, 1, 1, [][]byte{record.AppendMetadata(nil, &record.RemoveTopic{TopicID: id}, 0)})
		if c.snapshot {
			image, delta, err = s.Image.FromSnapshot(3, 1, 1, slices.Values([][]byte{}))
		}
		if err != nil {
			t.Fatal(err)
		}
		r.Observe(image, delta)
		if got := r.FateOf(c.folder.TopicPartition, c.folder.topicID, image); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestMake_ReportsAFolderThatIsOlderThanItsCompaction(t *testing.T) {
	s := newSite()
	s.dirs[0].CleanedOffsets = map[ident.TopicPartition]batch.Offset{t0: 40}
	if found := s.plan(t).Findings; len(found) != 1 || !strings.Contains(found[0].Problem, "compacted up to offset 40") {
		t.Errorf("the plan's findings are %+v; want one that says \"compacted up to offset 40\"", found)
	}
}
