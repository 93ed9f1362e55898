package explorer

import (
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

func TestExcuseForCut_NeedsDamageADiskErrorAndAnotherCopy(t *testing.T) {
	disk := vfs.NewMem()
	if err := disk.MkdirAll("/data/a-0", 0o755); err != nil {
		t.Fatal(err)
	}
	if err := vfs.WriteInPlace(disk, "/data/a-0/00000000000000000000.log", nil, false); err != nil {
		t.Fatal(err)
	}
	// The node has emptied a segment with the offsets 0 and 2, and a damaged batch between them.
	change := logChange{
		node: &clustertest.Node{Host: "node"}, disk: disk, topic: "a",
		records: []diskRecord{{offset: 0}, {offset: 2}},
	}
	for name, tc := range map[string]struct {
		damagedTopic, failedHost string
		settled, keptElsewhere   bool
		offset                   int64
		want                     excuse
	}{
		"a record after the damage":  {"a", "node", false, true, 2, cutAtDamage},
		"a record before the damage": {"a", "node", false, true, 0, noExcuse},
		"the last copy":              {"a", "node", false, false, 2, noExcuse},
		"damage in another topic":    {"b", "node", false, true, 2, noExcuse},
		"an error on another node":   {"a", "other", false, true, 2, noExcuse},
		"an error long ago":          {"a", "node", true, true, 2, noExcuse},
	} {
		h := newHistory()
		h.noteDamage("node", tc.damagedTopic)
		h.noteDiskError(tc.failedHost)
		if tc.settled {
			h.settled()
		}
		if got := h.excuseForCut(change, tc.offset, tc.keptElsewhere); got != tc.want {
			t.Errorf("%s: excuseForCut() = %q; want %q", name, got, tc.want)
		}
	}
}
