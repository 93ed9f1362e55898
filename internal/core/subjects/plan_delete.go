package subjects

import (
	"slices"

	"github.com/kalda/kalda/internal/format/schemalog"
)

// PlanDeleteVersion deletes one version, and returns it. A permanent deletion must follow a soft one.
func (s *State) PlanDeleteVersion(
	subject string, number int32, permanent bool,
) (*Version, []schemalog.Record, error) {
	v, err := s.Version(subject, number, permanent || number != Latest)
	switch {
	case err != nil:
	case v.Deleted && !permanent:
		err = VersionSoftDeleted.Errorf("Subject '%s' Version %d was soft deleted. Set permanent=true to delete permanently", subject, v.Version)
	case !v.Deleted && permanent:
		err = VersionNotSoftDeleted.Errorf("Subject '%s' Version %d was not deleted first before being permanently deleted", subject, v.Version)
	default:
		err = s.checkDeletable([]*Version{v}, permanent)
	}
	if err != nil {
		return nil, nil, err
	}
	if permanent {
		return v, s.planRemoval([]*Version{v}), nil
	}
	return v, append(s.planDropClashes(v), softDeleted(v).Record()), nil
}

// PlanDeleteSubject deletes all versions of a subject, and returns them.
func (s *State) PlanDeleteSubject(subject string, permanent bool) ([]*Version, []schemalog.Record, error) {
	newest, live := s.Newest(subject, true), s.Newest(subject, false) != nil
	versions := s.versionsOf(subject, permanent)
	var err error
	switch {
	case newest == nil:
		err = errNoSubject(subject)
	case !live && !permanent:
		err = SubjectSoftDeleted.Errorf("Subject '%s' was soft deleted. Set permanent=true to delete permanently", subject)
	case live && permanent:
		err = SubjectNotSoftDeleted.Errorf("Subject '%s' was not deleted first before being permanently deleted", subject)
	default:
		err = s.checkDeletable(versions, permanent)
	}
	if err != nil {
		return nil, nil, err
	}
	if permanent {
		return versions, s.planRemoval(versions), nil
	}
	// Compaction keeps only the last of these records, so it also covers the versions that are deleted already.
	key := schemalog.Key{Type: schemalog.TypeDeleteSubject, Subject: subject}
	value := schemalog.Marshal(schemalog.DeleteSubject{Subject: subject, Version: newest.Version})
	return versions, []schemalog.Record{{Key: key.Encode(), Value: value}}, nil
}

// checkDeletable checks one or more versions of a subject. The id of a soft-deleted referrer still resolves,
// so what it refers to must not go for good: a later schema could take that version's number.
func (s *State) checkDeletable(versions []*Version, permanent bool) error {
	for _, v := range versions {
		for referrer := range s.Referrers(v) {
			if (permanent || !referrer.Deleted) && !slices.Contains(versions, referrer) {
				return StillReferenced.Errorf("One or more references exist to version %d of subject '%s', such as from the schema with id %d",
					v.Version, v.Subject, referrer.ID)
			}
		}
	}
	return s.checkWritable(versions[0].Subject)
}

// planRemoval deletes one or more versions of a subject for good, and its settings with the last of them.
func (s *State) planRemoval(versions []*Version) []schemalog.Record {
	subject := versions[0].Subject
	var records []schemalog.Record
	for _, v := range versions {
		records = append(records, schemalog.RetiredRecord(contextOf(subject), v))
		records = append(records, s.planDropClashes(v)...)
		records = append(records, s.tombstones(v.Key())...)
	}
	if len(versions) == len(s.versionsOf(subject, true)) && !IsScope(subject) {
		for _, keyType := range []string{schemalog.TypeDeleteSubject, schemalog.TypeConfig, schemalog.TypeMode} {
			records = append(records, s.tombstones(schemalog.Key{Type: keyType, Subject: subject})...)
		}
	}
	return records
}

// planDropClashes deletes the skipped records that claim the id of a version whose record is being replaced.
// After compaction they would otherwise come first, and take the id.
func (s *State) planDropClashes(v *Version) (records []schemalog.Record) {
	for clash := range s.clashes.Values() {
		if clash.ID != v.ID || contextOf(clash.Subject) != contextOf(v.Subject) {
			continue
		}
		if valid, ok := s.versions.Get(indexKey(clash.Subject, clash.Version)); !ok {
			records = append(records, s.tombstones(clash.Key())...)
		} else if valid.Subject != v.Subject {
			records = append(records, valid.Record())
		}
	}
	return records
}
