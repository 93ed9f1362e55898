package backup

import (
	"testing"

	"github.com/kalda/kalda/internal/format/backupfile"
)

// The backup holds the offsets 10 to 39 of log 1, and an empty log.
func TestUnlocated(t *testing.T) {
	m := &backupfile.Manifest{Topics: []backupfile.Topic{{Partitions: []backupfile.Partition{
		{Log: 1, Start: 10, End: 40}, {Log: 2, Start: 5, End: 5},
	}}}}
	for name, c := range map[string]struct {
		before, after []Range // the chunks on either side of the last absent pack
		located       bool
	}{
		"an expired chunk after it":   {after: []Range{{0, 5}}, located: true},
		"the first chunk after it":    {after: []Range{{10, 20}}, located: true},
		"all chunks before it":        {before: []Range{{0, 20}, {20, 40}}, located: true},
		"adjacent chunks around it":   {before: []Range{{0, 20}}, after: []Range{{20, 30}}, located: true},
		"no chunk":                    {},
		"the first chunk is absent":   {after: []Range{{11, 40}}},
		"a middle chunk is absent":    {before: []Range{{0, 20}}, after: []Range{{30, 40}}},
		"the last chunk is absent":    {before: []Range{{0, 39}}},
		"an earlier pack is lost too": {before: []Range{{0, 15}, {20, 30}}, after: []Range{{30, 40}}},
	} {
		u := NewUnlocated(m)
		for _, r := range c.before {
			u.Add(backupfile.Chunk{Log: 1, From: r.From, To: r.To}, false)
		}
		for _, r := range c.after {
			u.Add(backupfile.Chunk{Log: 1, From: r.From, To: r.To}, true)
		}
		if located := len(u) == 0; located != c.located {
			t.Errorf("%s: Unlocated = %v; want it to be empty: %v", name, u, c.located)
		}
	}
}
