package backup

import (
	"slices"

	"github.com/kalda/kalda/internal/format/backupfile"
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
	held     map[holding]bool // by a later backup
	current  map[holding]bool // the wholeRecords that the newest backup has tried to hold
	hasWhole bool
}

// NewLastCopies returns a search that has seen no backup. forget, which may be nil, selects the topics whose
// past need not be kept. That never includes the records of a partition that is still being backed up.
func NewLastCopies(forget func(topic string) bool) *LastCopies {
	return &LastCopies{forget: forget, held: map[holding]bool{}}
}

// Worth is what a backup has that no later one has.
type Worth struct {
	LastWhole bool     // It is whole, and no later backup is.
	Topics    []string // It has the last copy of these, or of a part of them.
}

// Any reports whether the backup must be kept.
func (w Worth) Any() bool { return w.LastWhole || len(w.Topics) > 0 }

// Worth compares a backup with those that were added. With nil for stored, it says the most that the backup
// can be worth, so the packs of most backups need not be read.
func (l *LastCopies) Worth(m *backupfile.Manifest, stored Coverage) Worth {
	w := Worth{LastWhole: !l.hasWhole && JudgeTopics(stored, m.Topics...).Whole()}
	for _, t := range m.Topics {
		isForgotten := l.forget != nil && l.forget(t.Name)
		isLast := func(h holding) bool { return !l.held[h] && (!isForgotten || l.current == nil || l.current[h]) }
		if slices.ContainsFunc(holdingsOf(&t, len(m.ACLs) > 0, stored), isLast) {
			w.Topics = append(w.Topics, t.Name)
		}
	}
	return w
}

// Add notes what a backup holds.
func (l *LastCopies) Add(m *backupfile.Manifest, stored Coverage) {
	l.hasWhole = l.hasWhole || JudgeTopics(stored, m.Topics...).Whole()
	knowsACLs := m.KnowsACLs()
	for _, t := range m.Topics {
		for _, h := range holdingsOf(&t, knowsACLs, stored) {
			l.held[h] = true
		}
	}
	if l.current != nil {
		return
	}
	l.current = map[holding]bool{}
	for _, t := range m.Topics {
		for i, p := range t.Partitions {
			l.current[holding{wholeRecords, t.Name, t.ID, i, p.Generation}] = true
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
