package subjects

import (
	"iter"
	"math"
	"slices"

	"github.com/kalda/kalda/internal/format/schemalog"
)

// Latest stands for the number of a subject's newest version.
const Latest = -1

// Len returns the number of versions, including soft-deleted ones.
func (s *State) Len() int { return s.versions.Len() }

// All yields every version, ordered by subject and number.
func (s *State) All() iter.Seq[*Version] { return s.versions.Values() }

// within yields the versions of a subject or scope.
func (s *State) within(subject string) iter.Seq[*Version] {
	if IsScope(subject) {
		return withPrefix(&s.versions, subject)
	}
	return withPrefix(&s.versions, subject+"\x00")
}

func (s *State) versionsOf(subject string, withDeleted bool) (versions []*Version) {
	for v := range withPrefix(&s.versions, subject+"\x00") {
		// A name that ends in zero bytes is also a prefix of another subject's keys.
		if v.Subject == subject && (withDeleted || !v.Deleted) {
			versions = append(versions, v)
		}
	}
	return versions
}

// Versions returns a subject's versions in ascending order. There is at least one.
func (s *State) Versions(subject string, withDeleted bool) ([]*Version, error) {
	versions := s.versionsOf(subject, withDeleted)
	if len(versions) == 0 {
		return nil, errNoSubject(subject)
	}
	return versions, nil
}

// Newest returns a subject's highest version, or nil.
func (s *State) Newest(subject string, withDeleted bool) (newest *Version) {
	s.versions.Descend(indexKey(subject, math.MaxInt32), func(_ string, v *Version) bool {
		if v.Subject == subject && (withDeleted || !v.Deleted) {
			newest = v
		}
		return v.Subject == subject && newest == nil
	})
	return newest
}

// Version returns one version of a subject. The number may be Latest.
func (s *State) Version(subject string, number int32, withDeleted bool) (*Version, error) {
	newest := s.Newest(subject, withDeleted)
	if newest == nil {
		return nil, errNoSubject(subject)
	}
	if number == Latest {
		return newest, nil
	}
	v, ok := s.versions.Get(indexKey(subject, number))
	if !ok || v.Deleted && !withDeleted {
		return nil, VersionNotFound.Errorf("Version %d not found.", number)
	}
	return v, nil
}

func (s *State) withID(context string, id int32) iter.Seq[*Version] {
	return withPrefix(&s.byID, indexKey(context, id))
}

// WithID yields the versions that have an id in the context of a subject, which may be empty.
func (s *State) WithID(id int32, subject string) iter.Seq[*Version] {
	return s.withID(contextOf(subject), id)
}

// Locate returns the subject in whose context a client means an id. A deserializer names its subject without
// a context, so that is the first subject of this name that has the id, and else the given one.
func (s *State) Locate(id int32, subject string) string {
	if subject == "" || contextOf(subject) != DefaultContext {
		return subject
	}
	contexts := s.Contexts()
	if len(contexts) == 1 {
		return subject
	}
	for _, context := range contexts {
		candidate := Qualify(context, subject)
		if first(withPrefix(&s.byID, indexKey(context, id)+candidate+"\x00")) != nil {
			return candidate
		}
	}
	return subject
}

// WithGUID yields the versions that have a guid.
func (s *State) WithGUID(guid schemalog.GUID) iter.Seq[*Version] {
	return withPrefix(&s.byGUID, string(guid[:]))
}

// Referrers yields the versions that refer to v directly, including soft-deleted ones.
func (s *State) Referrers(v *Version) iter.Seq[*Version] {
	return withPrefix(&s.byReference, indexKey(v.Subject, v.Version))
}

// Contexts returns the default context, and then all others that have had a schema.
func (s *State) Contexts() []string {
	contexts := []string{DefaultContext}
	s.highestID.Scan(func(context string, _ int32) bool {
		contexts = append(contexts, context)
		return true
	})
	return slices.Compact(contexts)
}

// MaxID returns the highest id that is taken in the context of a subject.
func (s *State) MaxID(subject string) int32 {
	id, _ := s.highestID.Get(contextOf(subject))
	return id
}

// HasSchemasOf reports whether every id of another State names the same text in this one.
func (s *State) HasSchemasOf(other *State) bool {
	for v := range other.All() {
		if own := first(s.WithID(v.ID, v.Subject)); own == nil || own.Text != v.Text {
			return false
		}
	}
	return true
}

func first(versions iter.Seq[*Version]) *Version {
	for v := range versions {
		return v
	}
	return nil
}
