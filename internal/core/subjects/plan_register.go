package subjects

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/format/schemalog"
)

// CheckSize refuses a request that is too large to store. Call it first: giving metadata and rules their
// canonical form takes many times their size.
func (r *Request) CheckSize() error {
	if len(r.Text)+len(r.Metadata)+len(r.RuleSet) > maxSchemaBytes || len(r.References) > maxImports {
		return TooLarge.Errorf("The schema has more than %d bytes or %d references", maxSchemaBytes, maxImports)
	}
	return nil
}

// PlanRegister returns the subject's version for a schema, and the records that add it unless it exists.
func (s *State) PlanRegister(p Parser, r Request) (*Version, []schemalog.Record, error) {
	return s.planRegister(p, r, s.versionsOf(r.Subject, false))
}

// PlanForcedRegister is PlanRegister without the check of compatibility.
func (s *State) PlanForcedRegister(p Parser, r Request) (*Version, []schemalog.Record, error) {
	return s.planRegister(p, r, nil)
}

func (s *State) planRegister(p Parser, r Request, mustFit []*Version) (*Version, []schemalog.Record, error) {
	if IsScope(r.Subject) {
		return nil, nil, InvalidSubject.Errorf("The subject '%s' has no name.", r.Subject)
	}
	importing := s.Mode(r.Subject) == modeImport
	if importing && r.ID > 0 {
		return s.planImport(p, r)
	}
	live, newest := s.versionsOf(r.Subject, false), s.Newest(r.Subject, false)
	r.Canonicalize()
	if r.Text == "" && newest != nil && (r.Metadata != nil || r.RuleSet != nil) { // Only those change.
		r.Type, r.Text, r.References = newest.Type, newest.Text, newest.References
	}
	c, err := s.parse(p, r)
	if err == nil && !importing {
		err = s.applyConfig(c)
	}
	if err != nil {
		return nil, nil, err
	}
	existing, err := s.find(p, c, live)
	switch {
	case err != nil:
		return nil, nil, err
	case existing != nil && (r.ID <= 0 || r.ID == existing.ID):
		return existing, nil, nil
	case importing:
		return nil, nil, NotPermitted.Errorf("Subject '%s' is in import mode, so a new schema needs an id", r.Subject)
	case r.ID > 0:
		return nil, nil, NotPermitted.Errorf("Subject '%s' is not in import mode", r.Subject)
	}
	if err := cmp.Or(s.checkWritable(r.Subject), s.checkNew(p, c)); err != nil {
		return nil, nil, err
	}
	if err := s.inherit(c, r.Metadata); err != nil {
		return nil, nil, err
	}
	if err := s.checkCompatible(p, c, mustFit); err != nil {
		return nil, nil, err
	}
	v, err := s.identify(p, c)
	if err != nil {
		return nil, nil, err
	}
	v.Subject, v.Version, v.Deleted = r.Subject, s.nextVersion(r.Subject), false
	if r.Version > 0 && r.Version != v.Version {
		return nil, nil, InvalidSchema.Errorf("Version %d is not the subject's next version, %d", r.Version, v.Version)
	}
	return s.planAdd(&v)
}

func (s *State) checkCompatible(p Parser, c *candidate, live []*Version) error {
	reasons, err := s.incompatibilities(p, c, live)
	if err != nil || len(reasons) == 0 {
		return err
	}
	return Incompatible.Errorf("Schema being registered is incompatible with an earlier schema for subject %q at level %s: %s",
		c.Subject, s.Config(c.Subject).Text(fieldLevel), strings.Join(reasons, "; "))
}

// identify returns the id and body for a candidate: those that its context already has, or else a new id.
func (s *State) identify(p Parser, c *candidate) (Version, error) {
	context := contextOf(c.Subject)
	if v := s.sameInContext(c); v != nil {
		return *v, nil
	}
	deleted := slices.DeleteFunc(s.versionsOf(c.Subject, true), func(v *Version) bool {
		return !v.Deleted || len(v.References) != len(c.References) ||
			len(v.Metadata) != len(c.Metadata) || len(v.RuleSet) != len(c.RuleSet)
	})
	v, err := s.findAmong(p, c, deleted, c.matchesAttributes)
	if v == nil && err == nil {
		v, err = s.respelledInContext(p, c)
	}
	if v != nil {
		return *v, nil
	}
	return Version{ID: s.lastID(context) + 1, Body: c.Body}, err
}

func (s *State) nextVersion(subject string) int32 {
	if newest := s.Newest(subject, true); newest != nil {
		return newest.Version + 1
	}
	return 1
}

// planImport stores a schema under the client's id and version, even if it cannot be parsed.
func (s *State) planImport(p Parser, r Request) (*Version, []schemalog.Record, error) {
	err := r.validate()
	if err == nil {
		r.Body, err = s.importedBody(p, r)
	}
	if err != nil {
		return nil, nil, err
	}
	if old, ok := s.retired.Get(indexKey(contextOf(r.Subject), r.ID)); ok && !old.Matches(&r.Body) {
		return nil, nil, NotPermitted.Errorf("Overwrite new schema with id %d is not permitted. Records may still carry that id for a schema that was permanently deleted; import into another context.", r.ID)
	}
	for v := range s.WithID(r.ID, r.Subject) {
		if !v.Equal(&r.Body) {
			return nil, nil, NotPermitted.Errorf("Overwrite new schema with id %d is not permitted.", r.ID)
		}
		if v.Subject == r.Subject && !v.Deleted && (r.Version <= 0 || r.Version == v.Version) {
			return v, nil, nil
		}
	}
	if r.Version <= 0 {
		r.Version = s.nextVersion(r.Subject)
	}
	if old, ok := s.versions.Get(indexKey(r.Subject, r.Version)); ok && old.ID != r.ID {
		return nil, nil, IDMismatch.Errorf("Version %d of subject '%s' has the id %d, not %d",
			r.Version, r.Subject, old.ID, r.ID)
	}
	return s.planAdd(&Version{Subject: r.Subject, Version: r.Version, ID: r.ID, Body: r.Body})
}

func (s *State) planAdd(v *Version) (*Version, []schemalog.Record, error) {
	if err := checkSubject(v.Subject); err != nil {
		return nil, nil, err
	}
	if v.ID < 0 || v.Version < 0 { // The increment has overflowed.
		return nil, nil, NotPermitted.Errorf("No id or version is left above %d", math.MaxInt32)
	}
	var records []schemalog.Record
	if context := contextOf(v.Subject); !slices.Contains(s.Contexts(), context) {
		records = append(records, schemalog.ContextRecord(context))
	}
	return v, append(records, v.Record()), nil
}
