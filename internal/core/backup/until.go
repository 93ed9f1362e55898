package backup

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/backupfile"
)

// LeftOutTopics begins the omission of a backup that lacks some of its cluster's topics altogether.
const LeftOutTopics = "the backup lacks topics that --topics left out"

// Timeline plans a restore to a time. It starts from the base, which is the last backup that had ended by
// then. Whatever the base holds existed before that time, so its records, settings and positions are taken as
// they are. Later backups only add records after the base's ends, and only their timestamps are consulted.
//
// The driver takes these steps:
//
//  1. It passes the later backups to Add, oldest first, until IsComplete.
//  2. It reads the packs of LaterIncrements, and passes each chunk that the timeline Surveys to Survey.
//  3. It restores the manifest that Plan returns, and reads each chunk through Translate.
type Timeline struct {
	until   time.Time
	selects func(topic string) bool

	base *backupfile.Manifest // nil if there is none
	last *backupfile.Manifest // the newest that was added, or the base
	// knowsAllTopics means that a backup of the whole cluster that began after the time has been added.
	knowsAllTopics   bool
	addsTransactions bool // in any history

	topics     map[string][]*topicHistory // A name has several if its topic was recreated.
	increments []backupfile.Increment     // of all the backups, each once
	spans      map[backupfile.LogID][]*span
	nextLog    backupfile.LogID
	gaps       map[backupfile.LogID][]Range // by the plan's logs, in order
}

// topicHistory is one topic in successive backups.
type topicHistory struct {
	first      backupfile.Topic // as the first of them has it
	firstIn    backupfile.ID
	partitions []*history
	deleted    bool
}

// history is one partition in successive backups.
type history struct {
	topic string
	entry backupfile.Partition // in the plan's manifest

	inBase   bool
	spans    []*span
	complete bool // No later backup can add a record from before the time.

	compacted        bool
	newCopy          *span // the first of the last log, if the partition was copied anew
	addsTransactions bool  // after the base
	gap              Range // the first offsets that the cluster deleted before a backup had copied them
	diverged         bool  // A later copy does not continue the earlier one.
	survey
}

// span is the part of a history that one backup contributes.
type span struct {
	Range
	of      *history
	point   *point
	log     backupfile.LogID
	start   int64             // of the log in that backup; above From after a gap
	last    mirror.BatchID    // the span's last batch
	follows mirror.BatchID    // the last batch of the span before, if that is in another log
	undone  backupfile.Undone // by that backup
}

// point is what spans need to know of their backup.
type point struct {
	isBase     bool
	endMs      int64
	increments map[backupfile.ID]bool
}

// EndOf returns when a backup had read its last record. Release 0.4.0 recorded only when each partition had
// caught up.
func EndOf(m *backupfile.Manifest) time.Time {
	if !m.Finished.IsZero() {
		return m.Finished
	}
	endMs := m.Time.UnixMilli()
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			endMs = max(endMs, readerPosition(p).CaughtUpMs)
		}
	}
	return time.UnixMilli(endMs)
}

func readerPosition(p backupfile.Partition) (position mirror.Position) {
	_ = json.Unmarshal(p.Resume, &position) // The zero position claims nothing.
	return position
}

func leavesOutTopics(m *backupfile.Manifest) bool {
	saysSo := func(omission string) bool { return strings.HasPrefix(omission, LeftOutTopics) }
	return m.Trimmed || slices.ContainsFunc(m.Omissions, saysSo)
}

func topicRetention(t *backupfile.Topic) mirror.Retention {
	settings := mirror.Settings{Known: t.SettingsKnown, Overrides: t.Overrides, Inherited: t.Inherited}
	return mirror.RetentionOf(t.Name, settings)
}

func stoppedFor(p backupfile.Partition, causes ...mirror.Cause) bool {
	return p.Stop != nil && slices.Contains(causes, mirror.Cause(p.Stop.Cause))
}

// isObsolete reports whether the cluster's partition had ceased to continue this copy.
func isObsolete(p backupfile.Partition) bool {
	return stoppedFor(p, mirror.CauseRecreated, mirror.CauseTruncated, mirror.CauseDiffers, mirror.CauseExpired)
}

// NewTimeline begins with a base, which may be nil.
func NewTimeline(until time.Time, base *backupfile.Manifest, selects func(topic string) bool) *Timeline {
	l := &Timeline{
		until: until, selects: selects, base: base,
		topics: map[string][]*topicHistory{}, spans: map[backupfile.LogID][]*span{},
		gaps: map[backupfile.LogID][]Range{},
	}
	if base != nil {
		l.Add(base)
	}
	return l
}

// Add takes from a backup what the earlier ones lack.
func (l *Timeline) Add(m *backupfile.Manifest) {
	at := l.addIncrements(m)
	isAfter := !at.isBase && !m.Time.Before(l.until)
	for name, versions := range l.topics {
		if m.Topic(name) == nil && !leavesOutTopics(m) {
			versions[len(versions)-1].markDeleted()
		}
	}
	for i := range m.Topics {
		saved := &m.Topics[i]
		t := l.historyOf(saved, m.ID)
		if t == nil || !l.selects(saved.Name) {
			continue
		}
		if !at.isBase && len(t.partitions) > 0 && stoppedFor(saved.Partitions[0], mirror.CauseRecreated) {
			t.markDeleted()
			continue
		}
		for index, p := range saved.Partitions {
			if !at.isBase {
				p.Stop = cmp.Or(p.Stop, earlyEnd(saved))
			}
			h := l.partitionOf(t, index, p, at)
			if !h.complete {
				l.extend(h, p, topicRetention(saved), at)
				h.complete = h.complete || isAfter && !saved.Unselected && p.Stop == nil
			}
		}
	}
	l.last = m
	l.knowsAllTopics = l.knowsAllTopics || isAfter && !leavesOutTopics(m)
}

// earlyEnd returns a Stop for a topic's fault that matters only if a restore needs the partitions' ends.
func earlyEnd(t *backupfile.Topic) *backupfile.Stop {
	for _, f := range t.Faults {
		if f.LacksRecords() {
			return &backupfile.Stop{Cause: f.Cause, Message: f.Message}
		}
	}
	return nil
}

func (l *Timeline) addIncrements(m *backupfile.Manifest) *point {
	at := &point{isBase: m == l.base, endMs: EndOf(m).UnixMilli(), increments: map[backupfile.ID]bool{}}
	known := map[backupfile.ID]bool{}
	for _, increment := range l.increments {
		known[increment.Backup] = true
	}
	for _, increment := range m.Increments {
		at.increments[increment.Backup] = true
		if !known[increment.Backup] {
			l.increments = append(l.increments, increment)
		}
	}
	return at
}

// historyOf returns the history that a backup's topic belongs to, or nil if the topic can add nothing.
func (l *Timeline) historyOf(saved *backupfile.Topic, in backupfile.ID) *topicHistory {
	versions := l.topics[saved.Name]
	if len(versions) == 0 && l.knowsAllTopics {
		return nil
	}
	if len(versions) > 0 {
		t := versions[len(versions)-1]
		switch {
		case t.isComplete() && (!t.deleted || l.knowsAllTopics):
			return nil
		case IsSameTopic(&t.first, saved):
			return t
		}
		t.markDeleted()
	}
	t := &topicHistory{first: *saved, firstIn: in}
	l.topics[saved.Name] = append(versions, t)
	return t
}

// IsSameTopic is false if a topic was recreated between two backups. Old clusters have no topic ids.
func IsSameTopic(earlier, later *backupfile.Topic) bool {
	none := mirror.TopicID{}.String()
	idsAgree := earlier.ID == later.ID || earlier.ID == none || later.ID == none
	return idsAgree && len(earlier.Partitions) <= len(later.Partitions)
}

func (t *topicHistory) markDeleted() { t.deleted = t.deleted || !t.isComplete() }

func (t *topicHistory) isComplete() bool {
	return t.deleted || !slices.ContainsFunc(t.partitions, func(h *history) bool { return !h.complete })
}

// HasPassed reports whether a backup that began at or after the time has been added.
func (l *Timeline) HasPassed() bool { return l.last != l.base && !l.last.Time.Before(l.until) }

// IsComplete reports whether further backups can add nothing.
func (l *Timeline) IsComplete() bool {
	for _, versions := range l.topics {
		if !versions[len(versions)-1].isComplete() {
			return false
		}
	}
	return l.knowsAllTopics
}

// partitionOf returns a partition's history. A copy that was obsolete before the time gives way to a new one.
func (l *Timeline) partitionOf(t *topicHistory, index int, p backupfile.Partition, at *point) *history {
	if index == len(t.partitions) {
		t.partitions = append(t.partitions, nil)
	}
	if h := t.partitions[index]; h != nil {
		wasObsolete := h.inBase && isObsolete(t.first.Partitions[index])
		if !wasObsolete || isObsolete(p) {
			return h
		}
	}
	h := &history{topic: t.first.Name, inBase: at.isBase}
	if at.isBase {
		h.entry = p
	}
	h.entry.Log, h.entry.Start, h.entry.End = l.nextLog, p.Start, p.Start
	h.entry.Generation = p.Generation
	l.nextLog++
	t.partitions[index] = h
	return h
}

// extend adds the offsets that a backup holds beyond a history's end.
func (l *Timeline) extend(h *history, p backupfile.Partition, retention mirror.Retention, at *point) {
	h.addGroups(p)
	h.compacted = h.compacted || retention.Compacted
	s := &span{
		Range: Range{h.entry.End, p.End}, of: h, point: at,
		log: p.Log, start: p.Start, last: readerPosition(p).Last, undone: p.Undone,
	}
	before := s
	if len(h.spans) > 0 {
		before = h.spans[len(h.spans)-1]
	}
	switch {
	case p.Generation > h.entry.Generation:
		h.diverged, h.complete = true, true
		return
	case p.End < s.From: // Of two backups that overlapped, the later one may hold less.
		h.diverged = h.diverged || p.Log != before.log && p.Stop == nil && at.endMs > before.point.endMs
		return
	case p.Start > s.From && retention.Purged: // From the base's positions, Kafka Streams writes them again.
		h.complete = true
		return
	case p.Start > s.From:
		h.gap = cmp.Or(h.gap, Range{s.From, p.Start})
		l.gaps[h.entry.Log] = append(l.gaps[h.entry.Log], Range{s.From, p.Start})
	}
	if p.Log != before.log {
		s.follows = before.last
		h.newCopy = s
	}
	h.entry.End, h.entry.Stop, h.entry.Undone = p.End, p.Stop, p.Undone
	h.spans = append(h.spans, s)
	l.spans[p.Log] = append(l.spans[p.Log], s)
}

// addGroups puts the groups that the base does not know at the log start. Their later positions may lie
// beyond work whose results are left out, and without any position they might begin at the end.
func (h *history) addGroups(later backupfile.Partition) {
	h.entry.Groups = h.withGroupsOf(later.Groups, h.entry.Groups)
	h.entry.ShareGroups = h.withGroupsOf(later.ShareGroups, h.entry.ShareGroups)
}

func (h *history) withGroupsOf(later, known map[string]backupfile.Position) map[string]backupfile.Position {
	groups := map[string]backupfile.Position{}
	for name := range later {
		groups[name] = backupfile.Position{Offset: h.entry.Start}
	}
	maps.Copy(groups, known)
	return groups
}

// sinceMs returns a time before which none of the added records was written.
func (l *Timeline) sinceMs() int64 {
	if l.base == nil {
		return 0
	}
	return l.base.Time.UnixMilli()
}

// LaterIncrements returns the increments that can hold records which the base lacks.
func (l *Timeline) LaterIncrements() []backupfile.Increment {
	if l.base == nil || l.base.Trimmed {
		return l.increments
	}
	return l.increments[len(l.base.Increments):]
}

// spanOf returns the span that takes offsets from a chunk, or checks its predecessor's last batch in it.
// Backups that overlapped may have given one id to different logs, so the pack counts too.
func (l *Timeline) spanOf(pack backupfile.PackID, c backupfile.Chunk) *span {
	for _, s := range l.spans[c.Log] {
		overlaps := c.To > s.From && c.From < s.To
		holdsLastBatch := c.From < s.follows.End && s.follows.End <= c.To
		if s.point.increments[pack.Backup] && (overlaps || holdsLastBatch) {
			return s
		}
	}
	return nil
}

// Translate returns what the plan takes from a stored chunk, as a chunk of the plan's manifest. It returns
// false if that is nothing. Batches stay nil if they were not read. Several goroutines may call it at once.
func (l *Timeline) Translate(pack backupfile.PackID, c backupfile.Chunk) (backupfile.Chunk, bool) {
	s := l.spanOf(pack, c)
	if s == nil {
		return c, false
	}
	c.Log = s.of.entry.Log
	if c.From <= max(s.From, s.start) { // A gap before the log start is the plan's to report.
		c.From = s.From
		c.Batches = mirror.BatchesFrom(c.Batches, c.From)
	}
	if end := s.of.entry.End; c.To > end {
		c.To = end
		c.Batches = batchesBefore(c.Batches, end)
	}
	return c, c.From < c.To
}

// SkipGaps moves an offset of a planned log past those that the cluster deleted between two backups. The plan
// reports them, so their lack of a chunk is no damage.
func (l *Timeline) SkipGaps(log backupfile.LogID, offset int64) int64 {
	for _, gap := range l.gaps[log] {
		if gap.From <= offset {
			offset = max(offset, gap.To)
		}
	}
	return offset
}

// SharedPart returns a base without the topics that a later backup lacks or has recreated. With sameLogs, it
// also drops those that the later backup has copied anew.
func SharedPart(base, later *backupfile.Manifest, sameLogs bool) *backupfile.Manifest {
	if base == nil {
		return nil
	}
	shared := *base
	shared.Topics = slices.DeleteFunc(slices.Clone(base.Topics), func(t backupfile.Topic) bool {
		other := later.Topic(t.Name)
		if other == nil || !IsSameTopic(&t, other) {
			return true
		}
		isSameLog := func(a, b backupfile.Partition) bool { return a.Log == b.Log }
		return sameLogs && !slices.EqualFunc(t.Partitions, other.Partitions[:len(t.Partitions)], isSameLog)
	})
	return &shared
}
