package explorer

import (
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
)

// ending is the command that may have ended a mirror.
type ending string

const (
	stillMirrored ending = ""
	byPromotion   ending = "promote"
	byFailover    ending = "failover" // It promises less, so it counts if both have run.
)

// position names a group's offset for a topic.
type position struct{ group, topic string }

// copyHistory is the oracle for mirrored topics. It treats a copy as one more replica of the source: what
// consumers read there enters the source's history. The destination's history has only the local writes. Its
// methods are safe for concurrent use.
type copyHistory struct {
	source, local *history

	mu          sync.Mutex // taken before that of either history
	topics      map[string]*topicCopy
	how         ending
	endingBegan time.Time
}

// topicCopy is what is known of one copy.
type topicCopy struct {
	sourceID meta.UUID       // zero if the source's topic may be recreated
	seen     map[int64]entry // by offset; nil until the copy has been read
	end      int64           // it has held the source's offsets below this one
	stable   int64           // below this offset, it has held the source's markers too
	promised int64           // the source's known end when the first promotion began
	gaps     []acceptedRange
}

func newCopyHistory(source, local *history) *copyHistory {
	return &copyHistory{source: source, local: local, topics: map[string]*topicCopy{}}
}

func (h *copyHistory) lock() (unlock func()) {
	h.mu.Lock()
	return h.mu.Unlock
}

// follow adds a mirrored topic.
func (h *copyHistory) follow(topic string, sourceID meta.UUID) {
	defer h.lock()()
	h.topics[topic] = &topicCopy{sourceID: sourceID}
}

func (h *copyHistory) exists(topic string) bool {
	defer h.lock()()
	return h.topics[topic].seen != nil
}

func (h *copyHistory) ending() ending {
	defer h.lock()()
	return h.how
}

func (h *copyHistory) beginEnding(how ending) {
	defer h.lock()()
	if h.how == stillMirrored {
		h.endingBegan = time.Now()
		for _, t := range h.topics {
			t.promised = h.source.knownEnd(t.sourceID)
		}
	}
	if h.how != byFailover {
		h.how = how
	}
}

// acceptedRange holds the offsets that a copier may pass over after one notice. The source goes on deleting,
// so the gap can have grown beyond the one in the notice. end is the source's known end at that time.
type acceptedRange struct{ first, end int64 }

// acceptedGap matches the notice of a copier that goes on after a stop for deleted records.
var acceptedGap = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^Accepting the gap in (\w+)-0: .* removed offsets (\d+) to`)
})

// noticed takes a copier's message for the operator.
func (h *copyHistory) noticed(text string) {
	match := acceptedGap().FindStringSubmatch(text)
	if match == nil {
		return
	}
	defer h.lock()()
	h.source.count(gapAnnounced)
	first, _ := strconv.ParseInt(match[2], 10, 64)
	t := h.topics[match[1]]
	t.gaps = append(t.gaps, acceptedRange{first, h.source.knownEnd(t.sourceID)})
}

// inAcceptedGap reports whether a copier may have passed over an offset with the operator's consent. It
// raises the copy's start beyond such a gap in a later request, and a stop can come first. An offset that the
// copy has shown is in no gap, unless the copy may have lost records.
func (t *topicCopy) inAcceptedGap(offset int64, lost excuse) bool {
	_, shown := t.seen[offset]
	holdsOffset := func(g acceptedRange) bool { return g.first <= offset && offset < g.end }
	return slices.ContainsFunc(t.gaps, holdsOffset) && (!shown || lost != noExcuse)
}

// hasOneSource is false if the source may have reused offsets. A copy can then rightly hold records that the
// source has lost, and only compareCopy judges it.
func (h *copyHistory) hasOneSource(topic string) bool {
	return h.topics[topic].sourceID != meta.UUID{} && h.source.everLost(topic) == noExcuse
}

func isCopied(e entry) bool { return e.write > 0 && e.write <= localWritesFrom }

func isLocal(e entry) bool { return e.write > localWritesFrom }

// fetched takes the entries of one fetch from the destination, and the bounds that came with them.
func (h *copyHistory) fetched(topic string, log replicaLog, entries []entry, committed bool) {
	defer h.lock()()
	t := h.topics[topic]
	if t == nil {
		return
	}
	if t.seen == nil {
		t.seen = map[int64]entry{}
	}
	if h.how == stillMirrored {
		t.end = max(t.end, log.highWatermark)
	}
	if h.how != byFailover && committed { // Only such a fetch makes a broker find its last stable offset.
		t.stable = max(t.stable, min(log.lastStable, t.end))
	}
	lost := h.local.everLost(topic)
	for _, e := range entries {
		if earlier, ok := t.seen[e.offset]; ok && !earlier.sameRecord(e) {
			h.local.reportUnless(lost, recordChanged, "%s had %+v, and has %+v on %s", topic, earlier, e, log.host)
		}
		t.seen[e.offset] = e
		if isLocal(e) {
			h.localWriteLocked(topic, e.offset)
		}
		if !isCopied(e) {
			continue
		}
		t.end = max(t.end, e.offset+1)
		// A failover aborts the transactions whose markers have not arrived.
		abortedHere := e.aborted && h.how == byFailover && (e.offset >= t.stable || lost != noExcuse)
		if h.hasOneSource(topic) {
			h.source.entriesRead(t.sourceID, []entry{e}, committed && !abortedHere, "read from the copy")
		}
	}
}

// localWrite takes an ordinary write that the destination has stored.
func (h *copyHistory) localWrite(topic string, offset int64) {
	defer h.lock()()
	h.localWriteLocked(topic, offset)
}

func (h *copyHistory) localWriteLocked(topic string, offset int64) {
	if h.how == stillMirrored {
		h.local.report(mirrorWritten, "at offset %d of %s", offset, topic)
	} else if end := h.topics[topic].end; offset < end {
		h.local.reportUnless(h.local.everLost(topic), recordChanged,
			"a local write has offset %d of %s, which is copied up to %d", offset, topic, end)
	}
}

// checkComplete checks the whole log of a copy's in-sync replica. It must have all that the source had below
// any offset that was copied, or that a promotion must copy.
func (h *copyHistory) checkComplete(topic, policy string, log replicaLog) {
	defer h.lock()()
	t, lost := h.topics[topic], h.local.everLost(topic)
	end := t.end
	if h.how == byPromotion && h.hasOneSource(topic) {
		end = max(end, t.promised)
	}
	if log.highWatermark < end {
		h.local.reportUnless(lost, recordLost, "%s ends %s at offset %d, before %d",
			log.host, topic, log.highWatermark, end)
		return
	}
	if policy == "compact" && h.how == byFailover {
		end = t.stable // Compaction removes what the failover has aborted.
	}
	mayBeSuperseded := policy == "compact" && h.how != stillMirrored && h.local.wroteSince(topic, h.endingBegan)
	if !h.hasOneSource(topic) || mayBeSuperseded || lost != noExcuse && h.how != stillMirrored {
		return
	}
	from := int64(0)
	if h.how != stillMirrored {
		from = min(log.start, h.local.deletedBelow(topic))
	}
	h.source.count(copyComplete)
	log.host, log.topicID = "the copy on "+log.host, t.sourceID
	log.inAcceptedGap = func(offset int64) bool { return t.inAcceptedGap(offset, lost) }
	defer h.source.lock()()
	h.source.checkRecordsBetween(from, end, topic, policy, log)
}

// positionRead takes a group's offset on the destination, and an end of the copy that was read after it.
func (h *copyHistory) positionRead(p position, offset, end int64) {
	if offset < 0 {
		return
	}
	h.source.count(positionCopied)
	if offset > end {
		h.local.reportUnless(h.local.everLost(p.topic), groupAhead, "%s has offset %d for %s, which ends at %d",
			p.group, offset, p.topic, end)
	}
	if highest := h.source.highestCommit(p.group); offset > highest {
		h.local.reportUnless(h.source.everLost(offsetsTopic, transactionsTopic), groupAhead,
			"%s has offset %d for %s, but at most %d on the source", p.group, offset, p.topic, highest)
	}
}

// checkPromotedPosition requires the commits from before the promotion, as far as the source still has them.
func (h *copyHistory) checkPromotedPosition(p position, copied, original int64) {
	defer h.lock()()
	t := h.topics[p.topic]
	want := min(h.source.committedBy(groupTopic{p.group, t.sourceID}, h.endingBegan), original, t.promised)
	if h.hasOneSource(p.topic) && copied < want {
		h.local.reportUnless(h.local.everLost(offsetsTopic), offsetRewound,
			"%s has offset %d for %s after the promotion, and not %d", p.group, copied, p.topic, want)
	}
}

// compareCopy returns nil if a copy has caught up with its source. Both compact and expire independently.
func compareCopy(original, copied replicaLog, compacted bool) *Violation {
	for _, pair := range [][2]replicaLog{{original, copied}, {copied, original}} {
		other := pair[1]
		for _, e := range pair[0].entries {
			i := slices.IndexFunc(other.entries, func(o entry) bool { return o.offset >= e.offset })
			if i < 0 || other.entries[i].offset > e.offset {
				if !compacted && e.offset >= other.start && e.offset < other.lastStable {
					return newViolation(copyDiffers, "only one side has %+v", e)
				}
			} else if o := other.entries[i]; !e.sameRecord(o) || e.aborted != o.aborted {
				return newViolation(copyDiffers, "the source has %+v, and the copy %+v", e, o)
			}
		}
	}
	if copied.highWatermark > original.highWatermark {
		return newViolation(copyDiffers, "the source ends at offset %d, and the copy at %d",
			original.highWatermark, copied.highWatermark)
	}
	bounds := func(l replicaLog) []int64 { return []int64{l.start, l.lastStable, l.highWatermark} }
	for i, bound := range bounds(copied) {
		if bound < bounds(original)[i] {
			return newViolation(mirrorStalls, "the start, stable end and end are %v, but %v on the source",
				bounds(copied), bounds(original))
		}
	}
	return nil
}

func (e entry) sameRecord(o entry) bool {
	return e.write == o.write && e.timestamp == o.timestamp && e.content == o.content
}

// hasGapFrom reports whether a log that was read uncommitted lacks an offset from the given one on.
func (l replicaLog) hasGapFrom(offset int64) bool {
	lacking := l.highWatermark - offset
	for _, e := range l.entries {
		if e.offset >= offset {
			lacking--
		}
	}
	return lacking > 0
}

// knownEnd returns the offset after the last one that was acknowledged or consumed.
func (h *history) knownEnd(id meta.UUID) (end int64) {
	defer h.lock()()
	for offset := range h.partition(id).stored {
		end = max(end, offset+1)
	}
	return end
}

// wroteSince reports whether a write to the topic may have been appended since the given time.
func (h *history) wroteSince(topic string, since time.Time) bool {
	defer h.lock()()
	return slices.ContainsFunc(h.writes, func(w *write) bool {
		return w.topic == topic && (w.lastUnanswered > 0 || !w.lastReply.Before(since))
	})
}

// highestCommit returns the highest offset that a group may have committed, or -1.
func (h *history) highestCommit(group string) int64 {
	defer h.lock()()
	for _, commit := range slices.Backward(h.commits) {
		if commit.group == group && (commit.txn == nil || commit.txn.commitRequested) {
			return commit.offset
		}
	}
	return -1
}

// committedBy returns the highest offset whose commit had taken effect at the given time, or -1.
func (h *history) committedBy(key groupTopic, at time.Time) int64 {
	defer h.lock()()
	offset := int64(-1)
	for _, commit := range h.acknowledged[key] {
		if commit.effective.Before(at) {
			offset = max(offset, commit.offset)
		}
	}
	return offset
}
