package explorer

import (
	"cmp"
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
)

func TestCopyHistory(t *testing.T) {
	// The source has write 1 at offset 0, and write 2 of a committed transaction at offset 1.
	first, second := entry{offset: 0, write: 1}, entry{offset: 1, write: 2}
	aborted := entry{offset: 1, write: 2, aborted: true}
	read := func(h *copyHistory, end int64, entries ...entry) {
		log := replicaLog{lastStable: end, highWatermark: end, entries: entries}
		h.fetched("a", log, entries, true)
		h.checkComplete("a", "", log)
	}
	for name, tc := range map[string]struct {
		ending  ending
		observe func(*copyHistory)
		want    Kind
	}{
		"whole":                  {byPromotion, func(h *copyHistory) { read(h, 2, first, second) }, ""},
		"behind":                 {stillMirrored, func(h *copyHistory) { read(h, 1, first) }, ""},
		"behind after failover":  {byFailover, func(h *copyHistory) { read(h, 1, first) }, ""},
		"behind after promotion": {byPromotion, func(h *copyHistory) { read(h, 1, first) }, recordLost},
		"gap":                    {stillMirrored, func(h *copyHistory) { read(h, 2, second) }, recordLost},
		"shifted":                {stillMirrored, func(h *copyHistory) { read(h, 1, entry{write: 2}) }, recordChanged},
		"aborted by failover":    {byFailover, func(h *copyHistory) { read(h, 2, first, aborted) }, ""},
		"aborted by promotion":   {byPromotion, func(h *copyHistory) { read(h, 2, first, aborted) }, transactionSplit},
		"written":                {stillMirrored, func(h *copyHistory) { h.localWrite("a", 2) }, mirrorWritten},
		"taken for a retry": {byPromotion, func(h *copyHistory) {
			read(h, 2, first, second)
			h.localWrite("a", 1)
		}, recordChanged},
		"group beyond the copy":   {"", func(h *copyHistory) { h.positionRead(position{"g", "a"}, 1, 0) }, groupAhead},
		"group beyond the source": {"", func(h *copyHistory) { h.positionRead(position{"g", "a"}, 2, 2) }, groupAhead},
	} {
		source, local, id := newHistory(), newHistory(), meta.UUID{1}
		source.endRun, local.endRun = func() {}, func() {}
		txn := &transaction{commitRequested: true, committed: "acknowledged"}
		source.stored(id, 0, source.newWrite(write{topic: "a"}), "acknowledged")
		source.stored(id, 1, source.newWrite(write{topic: "a", txn: txn}), "acknowledged")
		source.newCommit("g", nil)
		h := newCopyHistory(source, local)
		h.follow("a", id)
		h.beginEnding(tc.ending)
		tc.observe(h)
		if got := cmp.Or(source.violation, local.violation, &Violation{}); got.Kind != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestCompareCopy(t *testing.T) {
	log := func(end int64, entries ...entry) replicaLog {
		return replicaLog{lastStable: end, highWatermark: end, entries: entries}
	}
	record, marker := entry{write: 1}, entry{offset: 1, content: 7}
	for name, tc := range map[string]struct {
		copied    replicaLog
		compacted bool
		want      Kind
	}{
		"equal":         {log(2, record, marker), false, ""},
		"behind":        {log(1, record), false, mirrorStalls},
		"ahead":         {log(3, record, marker, entry{offset: 2}), false, copyDiffers},
		"gap":           {log(2, marker), false, copyDiffers},
		"compacted":     {log(2, marker), true, ""},
		"other marker":  {log(2, record, entry{offset: 1}), true, copyDiffers},
		"other outcome": {log(2, entry{write: 1, aborted: true}, marker), true, copyDiffers},
	} {
		got := cmp.Or(compareCopy(log(2, record, marker), tc.copied, tc.compacted), &Violation{})
		if got.Kind != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestCopyHistory_ExcusesOnlyDeletedRecordsInAnAcceptedGap(t *testing.T) {
	const notice = "Accepting the gap in a-0: retention or DeleteRecords removed offsets 1 to 2 from the source"
	for name, tc := range map[string]struct {
		notice        string
		shown, copied []int64 // earlier, and in the end
		want          Kind
	}{
		"the gap":                    {notice, nil, []int64{0, 3, 4}, ""},
		"a gap that nobody accepted": {"", nil, []int64{0, 3, 4}, recordLost},
		"a record before the gap":    {notice, nil, []int64{3, 4}, recordLost},
		"a record after the gap":     {notice, nil, []int64{0, 4}, recordLost},
		"a record that it has shown": {notice, []int64{2}, []int64{0, 3, 4}, recordLost},
		"a later, deleted record":    {notice, nil, []int64{0, 4}, recordLost},
	} {
		source, local, id := newHistory(), newHistory(), meta.UUID{1}
		source.endRun, local.endRun = func() {}, func() {}
		h := newCopyHistory(source, local)
		h.follow("a", id)
		noticedAfter, deleteBelow := int64(4), int64(3)
		if name == "a later, deleted record" {
			noticedAfter, deleteBelow = 2, 4
		}
		for offset := range int64(5) {
			source.stored(id, offset, source.newWrite(write{topic: "a"}), "acknowledged")
			if offset == noticedAfter {
				h.noticed(tc.notice)
			}
		}
		source.deletionRequested("a", deleteBelow)
		log := replicaLog{lastStable: 5, highWatermark: 5}
		for _, offsets := range [][]int64{tc.shown, tc.copied} {
			log.entries = nil
			for _, offset := range offsets {
				log.entries = append(log.entries, entry{offset: offset, write: int(offset) + 1})
			}
			h.fetched("a", log, log.entries, true)
		}
		h.checkComplete("a", "", log)
		if got := cmp.Or(source.violation, local.violation, &Violation{}); got.Kind != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
		if tc.want == "" && source.reached[string(gapAccepted)] != 2 {
			t.Errorf("%s: counted %v, want the excuse twice", name, source.reached)
		}
	}
}
