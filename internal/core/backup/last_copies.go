package backup

import (
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/format/schemalog"
)

// part is something of a topic that one backup can hold and another can lack.
type part int8

const (
	wholeTopic   part = iota // all partitions with their settings and positions, as of one time
	wholeRecords             // of a partition
	someRecords              // of a partition, which matters if it was never copied whole
	settings
	acls
)

// holding names a part of a topic. A recreated topic and a rewound partition differ from their predecessors.
type holding struct {
	part                  part
	topic, id             string
	partition, generation int
}

// LastCopies finds the backups that pruning keeps at any age: the last whole one, and each that holds the
// last whole copy of something. It is given the finished backups from the newest to the oldest.
type LastCopies struct {
	forget   func(topic string) bool
	now      time.Time
	newest   *backupfile.Manifest
	held     map[holding]bool // by a later backup
	hasWhole bool
}

// NewLastCopies returns a search that has seen no backup. forget, which may be nil, selects the topics whose
// past need not be kept. That never includes the records of a partition that is still being backed up.
func NewLastCopies(forget func(topic string) bool, now time.Time) *LastCopies {
	return &LastCopies{forget: forget, now: now, held: map[holding]bool{}}
}

// Worth is what a backup has that no later one has.
type Worth struct {
	LastWhole bool     // It is whole, and no later backup is.
	Topics    []string // It has the last copy of these, or of a part of them. They are sorted.
	replaced  bool     // A later backup is whole, so this one is not needed as a restore point.
}

// Any reports whether the backup must be kept.
func (w Worth) Any() bool { return w.LastWhole || len(w.Topics) > 0 }

// Trim returns the backup with only its last copies and their schemas, or m itself if nothing can go.
func (w Worth) Trim(m *backupfile.Manifest) *backupfile.Manifest {
	canGo := func(t backupfile.Topic) bool {
		_, isLast := slices.BinarySearch(w.Topics, t.Name)
		return !isLast && t.Name != schemalog.Topic
	}
	if !w.replaced || !slices.ContainsFunc(m.Topics, canGo) {
		return m
	}
	trimmed := *m
	trimmed.Trimmed = true
	trimmed.Topics = slices.DeleteFunc(slices.Clone(m.Topics), canGo)
	if !m.Trimmed {
		text := "pruning has left only the topics of which backup " + string(m.ID) + " has the last copy"
		trimmed.Omissions = append(slices.Clip(m.Omissions), text)
	}
	return &trimmed
}

// Worth compares a backup with those that were added. With nil for stored, it says the most that the backup
// can be worth, so the packs of most backups need not be read.
func (l *LastCopies) Worth(m *backupfile.Manifest, stored Coverage) Worth {
	w := Worth{LastWhole: !l.hasWhole && isWholePoint(m, stored), replaced: l.hasWhole}
	for _, t := range m.Topics {
		isGivenUp := l.givesUp(&t, m.Time)
		isLast := func(h holding) bool { return !l.held[h] && (!isGivenUp || l.isCurrent(h)) }
		if slices.ContainsFunc(holdingsOf(&t, len(m.ACLs) > 0, stored), isLast) {
			w.Topics = append(w.Topics, t.Name)
		}
	}
	return w
}

func isWholePoint(m *backupfile.Manifest, stored Coverage) bool {
	return !m.Trimmed && JudgeTopics(stored, m.Topics...).Whole()
}

// givesUp reports whether a topic's past need not be kept. Either the operator says so, or the topic is gone
// and its own retention would have deleted the copied records by now.
func (l *LastCopies) givesUp(t *backupfile.Topic, copiedAt time.Time) bool {
	switch {
	case l.newest == nil:
		return false
	case l.forget != nil && l.forget(t.Name):
		return true
	case l.currentTopic(t.Name, t.ID) != nil:
		return false
	}
	settings := mirror.Settings{Overrides: t.Overrides, Inherited: t.Inherited}
	expiry := NewExpiry(settings.Get("cleanup.policy"), settings.Get("retention.ms"), "")
	expires := !expiry.compacted && expiry.retentionMs >= 0
	return expires && l.now.Sub(copiedAt).Milliseconds() > expiry.retentionMs
}

// currentTopic returns a topic of the newest backup, or nil.
func (l *LastCopies) currentTopic(name, id string) *backupfile.Topic {
	if t := l.newest.Topic(name); t != nil && t.ID == id {
		return t
	}
	return nil
}

// isCurrent reports whether h names records that the newest backup has tried to hold.
func (l *LastCopies) isCurrent(h holding) bool {
	t := l.currentTopic(h.topic, h.id)
	if h.part != wholeRecords || t == nil || h.partition >= len(t.Partitions) {
		return false
	}
	return t.Partitions[h.partition].Generation == h.generation
}

// Add notes what a backup holds.
func (l *LastCopies) Add(m *backupfile.Manifest, stored Coverage) {
	if l.newest == nil {
		l.newest = m
	}
	l.hasWhole = l.hasWhole || isWholePoint(m, stored)
	knowsACLs := m.KnowsACLs()
	for _, t := range m.Topics {
		for _, h := range holdingsOf(&t, knowsACLs, stored) {
			l.held[h] = true
		}
	}
}

// holdingsOf returns nothing for a topic that never had a record.
func holdingsOf(t *backupfile.Topic, hasACLs bool, stored Coverage) (all []holding) {
	isWhole, isUsed := true, false
	for i, p := range t.Partitions {
		verdict := Judge(t, i, stored)
		isWhole = isWhole && verdict.Whole()
		isUsed = isUsed || p.End > 0
		if p.End > 0 {
			all = append(all, holding{someRecords, t.Name, t.ID, i, p.Generation})
		}
		if !slices.ContainsFunc(verdict, Fault.concernsRecords) {
			all = append(all, holding{wholeRecords, t.Name, t.ID, i, p.Generation})
		}
	}
	if !isUsed {
		return nil
	}
	if isWhole {
		all = append(all, holding{part: wholeTopic, topic: t.Name, id: t.ID})
	}
	if t.SettingsKnown {
		all = append(all, holding{part: settings, topic: t.Name, id: t.ID})
	}
	if hasACLs {
		all = append(all, holding{part: acls, topic: t.Name, id: t.ID})
	}
	return all
}

func (f Fault) concernsRecords() bool { return f.Kind != OfTopic }
