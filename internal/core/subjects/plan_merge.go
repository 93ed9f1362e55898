package subjects

import (
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/format/schemalog"
)

// Merge is the plan for adding another registry's schemas with their ids.
type Merge struct {
	Records []schemalog.Record
	Added   []*Version // by Records
	// Clashing have an id that names another schema here. Missing have an id that names none, but their subject
	// or a reference has another history here. Retired have an id that was deleted here for good.
	Clashing, Missing, Retired []*Version
}

// TopicOf returns the topic that a subject belongs to by the serializers' default naming, or "".
func TopicOf(subject string) string {
	for _, suffix := range []string{"-value", "-key"} {
		if topic, found := strings.CutSuffix(nameOf(subject), suffix); found {
			return topic
		}
	}
	return ""
}

// PlanMerge adds the schemas of another registry that records of the selected topics may use: all but those
// of other topics. It changes no id, version or setting that this registry has or has deleted.
func (s *State) PlanMerge(other *State, selects func(topic string) bool) Merge {
	m := merger{into: s.Copy(), from: other, resolves: map[*Version]bool{}, continues: map[string]bool{}}
	for v := range withPrefix(&other.versions, "") {
		if topic := TopicOf(v.Subject); topic == "" || selects(topic) {
			m.merge(v)
		}
	}
	return m.Merge
}

type merger struct {
	Merge
	into, from *State
	resolves   map[*Version]bool // the results of merge
	continues  map[string]bool   // the results of continuesSubject
}

// merge adds a version after its references. It reports whether a reference to it means the same here.
func (m *merger) merge(v *Version) bool {
	if result, seen := m.resolves[v]; seen || v == nil {
		return result
	}
	m.resolves[v] = false // This ends a cycle.
	sameReferences := true
	for _, r := range v.References {
		target, _ := m.from.versions.Get(indexKey(Sibling(v.Subject, r.Subject), r.Version))
		sameReferences = m.merge(target) && sameReferences
	}
	context, key := contextOf(v.Subject), indexKey(v.Subject, v.Version)
	known := first(m.into.withID(context, v.ID))
	_, retired := m.into.retired.Get(indexKey(context, v.ID))
	_, taken := m.into.versions.Get(key)
	switch {
	case known != nil && (!known.Equal(&v.Body) || !sameReferences):
		m.Clashing = append(m.Clashing, v)
	case !taken && !retired && sameReferences && m.continuesSubject(v.Subject):
		m.add(v)
	case known == nil && retired:
		m.Retired = append(m.Retired, v)
	case known == nil:
		m.Missing = append(m.Missing, v)
	}
	present, _ := m.into.versions.Get(key)
	m.resolves[v] = sameReferences && present != nil && present.Equal(&v.Body)
	return m.resolves[v]
}

// continuesSubject reports whether the other registry has each version that the subject has here.
func (m *merger) continuesSubject(subject string) bool {
	if _, seen := m.continues[subject]; !seen {
		m.continues[subject] = !slices.ContainsFunc(m.into.versionsOf(subject, true), func(own *Version) bool {
			theirs, _ := m.from.versions.Get(indexKey(subject, own.Version))
			return theirs == nil || !theirs.Equal(&own.Body)
		})
	}
	return m.continues[subject]
}

func (m *merger) add(v *Version) {
	config, hasConfig := m.from.configs.Get(v.Subject)
	_, hasOwn := m.into.configs.Get(v.Subject)
	if hasConfig && !hasOwn && first(withPrefix(&m.into.versions, v.Subject+"\x00")) == nil {
		key := schemalog.Key{Type: schemalog.TypeConfig, Subject: v.Subject}
		m.Records = append(m.Records, schemalog.Record{Key: key.Encode(), Value: schemalog.Marshal(config)})
	}
	m.into.add(v)
	m.Added, m.Records = append(m.Added, v), append(m.Records, v.Record())
}
