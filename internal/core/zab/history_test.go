package zab

import (
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/format/jute"
)

func describeCatchUp(c CatchUp, log LogReader) string {
	packets := c.Packets(log)
	if packets == nil {
		return "SNAP"
	}
	text := packets[0].Type.String()
	for _, p := range packets {
		if p.Type == jute.PacketCommit || p.Type == jute.PacketTrunc {
			text += " " + show(p.Zxid)
		}
	}
	return text
}

func TestCatchUp(t *testing.T) {
	var h History
	for zxid := range strings.FieldsSeq("1.1 1.2 1.3 1.4 3.1 3.2") {
		h.Add(parseZxid(zxid), nil, 3, 0)
	}
	log := func(after, through Zxid) (Zxid, []Proposal, bool) {
		return after, []Proposal{{Zxid: through}}, after == through-1
	}
	for from, want := range map[string]string{
		"0.0": "SNAP",
		"1.1": "SNAP", // purged
		"1.2": "DIFF 1.3 1.4 3.1 3.2",
		"1.3": "DIFF 1.4 3.1 3.2",
		"1.5": "SNAP",
		"2.1": "SNAP",
		"3.0": "DIFF 3.1 3.2",
		"3.2": "DIFF",
		"3.9": "TRUNC 3.2",
		"4.0": "DIFF",
		"4.1": "SNAP",
	} {
		if got := describeCatchUp(CatchUp{from: parseZxid(from), history: h}, log); got != want {
			t.Errorf("a learner at %s gets %s, want %s", from, got, want)
		}
	}
}

func TestHierarchicalQuorum(t *testing.T) {
	m := Membership{Members: []Member{
		{ID: 1, Group: 1, Weight: 3},
		{ID: 2, Group: 1, Weight: 1},
		{ID: 3, Group: 1, Weight: 1},
		{ID: 4, Group: 2, Weight: 1},
		{ID: 5, Group: 2, Weight: 1},
		{ID: 6, Group: 3, Weight: 1},
		{ID: 7, Group: 4},
		{ID: 8, Weight: 1, Observer: true},
	}}
	for set, want := range map[string]bool{"16": true, "456": true, "234678": false, "1234": false, "": false} {
		if got := m.IsQuorum(members(set).IsVoter); got != want {
			t.Errorf("IsQuorum(%q) = %t; want %t", set, got, want)
		}
	}
}
