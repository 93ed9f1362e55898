package subjects

import (
	"bytes"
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
	// OtherConfigs are the subjects whose settings stay different here. The empty name stands for the defaults.
	OtherConfigs []string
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

// PlanMerge adds the schemas of another registry that records of the topics may use. That leaves out those of
// other topics, unless all is set. It changes no id, version or setting that this registry has.
//
// A schema of these topics that was permanently deleted here returns as a soft-deleted version. Their records
// can then be decoded, while producers still do not see it.
func (s *State) PlanMerge(other *State, topics map[string]bool, all bool) Merge {
	m := merger{
		into: s.Copy(), from: other, topics: topics,
		resolves: map[*Version]bool{}, continues: map[string]bool{},
	}
	isWanted := func(subject string) bool {
		topic := TopicOf(subject)
		return all || topic == "" || topics[topic]
	}
	for v := range withPrefix(&other.versions, "") {
		if isWanted(v.Subject) {
			m.merge(v)
		}
	}
	other.configs.Scan(func(subject string, theirs schemalog.Settings) bool {
		own, _ := m.into.configs.Get(subject)
		if isWanted(subject) && !bytes.Equal(schemalog.Marshal(own), schemalog.Marshal(theirs)) {
			m.OtherConfigs = append(m.OtherConfigs, subject)
		}
		return true
	})
	return m.Merge
}

type merger struct {
	Merge
	into, from *State
	topics     map[string]bool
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
	deleted, retired := m.into.retired.Get(indexKey(context, v.ID))
	_, taken := m.into.versions.Get(key)
	fits := !taken && sameReferences && m.continuesSubject(v.Subject)
	switch {
	case known != nil && (!known.Equal(&v.Body) || !sameReferences):
		m.Clashing = append(m.Clashing, v)
	case fits && !retired:
		m.add(v)
	case fits && known == nil && deleted.Matches(&v.Body) && m.topics[TopicOf(v.Subject)]:
		softDeleted := *v
		softDeleted.Deleted = true
		m.add(&softDeleted)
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
		m.into.configs.Set(v.Subject, config)
	}
	m.into.add(v)
	m.Added, m.Records = append(m.Added, v), append(m.Records, v.Record())
}
