package zookeeper

import (
	"cmp"
	"maps"
	"path"
	"slices"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/testing/explorer/search"
)

// history is what all sessions have learned about the znodes. It has two kinds of fact: that a znode changed
// at a zxid, and that it did not change in a span of zxids. Reads and silent watches both give the second
// kind. The facts need not be complete, but they must not contradict each other.
type history struct {
	*verdict
	sessions   []*session
	writes     map[string]*request // by id
	newestZxid jute.Zxid           // of any acknowledged write
	changes    map[string]map[jute.Zxid]change
	spans      map[spanKey]span
}

// change is a znode after a transaction. For the znode ephemerals, it is the list of children.
type change struct {
	value   string // "" if unknown
	version int32
}

const unknownVersion = -1

// span says that a znode did not change after from, up to and including to.
type span struct {
	from, to  jute.Zxid
	shownBy   *request
	otherwise search.Kind
}

// spanKey makes spans with the same start share one entry, the longest.
type spanKey struct {
	path      string
	from      jute.Zxid
	otherwise search.Kind
}

func newHistory(v *verdict) *history {
	return &history{
		verdict: v, writes: map[string]*request{}, changes: map[string]map[jute.Zxid]change{},
		spans: map[spanKey]span{},
	}
}

func (h *history) changed(path string, zxid jute.Zxid, c change) {
	if h.changes[path] == nil {
		h.changes[path] = map[jute.Zxid]change{}
	}
	if known, ok := h.changes[path][zxid]; ok {
		if c.value != "" && known.value != "" && c.value != known.value ||
			min(c.version, known.version) != unknownVersion && c.version != known.version {
			h.report(historiesDiffer, "%s after %v was both %v and %v", path, zxid, known, c)
		}
		c = change{cmp.Or(c.value, known.value), max(c.version, known.version)}
	}
	h.changes[path][zxid] = c
}

func (h *history) unchanged(path string, s span) {
	if key := (spanKey{path, s.from, s.otherwise}); s.to > max(s.from, h.spans[key].to) {
		h.spans[key] = s
	}
}

// applied records that a write became the transaction zxid, with all its parts.
func (h *history) applied(w *request, zxid jute.Zxid) {
	switch {
	case w.applied == zxid:
		return
	case w.applied != 0:
		h.report(historiesDiffer, "%s took effect at both %v and %v", w, w.applied, zxid)
	}
	w.applied = zxid
	for _, register := range w.sets {
		h.changed(register, zxid, change{w.id, unknownVersion})
	}
	if child := cmp.Or(w.creates, w.deletes); path.Dir(child) == ephemerals {
		h.changed(ephemerals, zxid, change{version: unknownVersion})
	} else if child != "" {
		h.changed(child, zxid, change{version: unknownVersion})
	}
}

func (h *history) sawRegister(path string, data []byte, stat jute.Stat) {
	id := writeIDOf(data)
	h.changed(path, stat.Mzxid, change{id, stat.Version})
	if w := h.writes[id]; w != nil && slices.Contains(w.sets, path) {
		h.applied(w, stat.Mzxid)
	} else if id != initialValue {
		h.report(wrongResult, "%s holds %q, which nobody wrote there", path, id)
	}
}

// checkZnodes looks for contradictions. It runs last, when the most is known.
func (h *history) checkZnodes() {
	zxids := map[string][]jute.Zxid{}
	for path, changes := range h.changes {
		zxids[path] = slices.Sorted(maps.Keys(changes))
		version := int32(unknownVersion) // the least that the znode has had so far
		for _, zxid := range zxids[path] {
			c := changes[zxid]
			if c.version != unknownVersion && c.version <= version {
				h.report(writeLost, "%s has version %d after %v, but had %d before", path, c.version, zxid, version)
			}
			version = max(c.version, version+1)
		}
	}
	for key, s := range h.spans {
		i, _ := slices.BinarySearch(zxids[key.path], s.from+1)
		if later := zxids[key.path][i:]; len(later) > 0 && later[0] <= s.to {
			h.report(s.otherwise, "%s changed at %v, but seemed unchanged from %v to %v around %s",
				key.path, later[0], s.from, s.to, s.shownBy)
		}
	}
}
