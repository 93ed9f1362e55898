package registry

import (
	"errors"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/subjects"
	"github.com/kalda/kalda/internal/format/schemalog"
)

// decodeSchema decodes the body, of which r is a part or the whole, and checks its size.
func (q *request) decodeSchema(body any, r *subjects.Request) error {
	if err := q.decodeBody(body); err != nil {
		return err
	}
	if err := r.CheckSize(); err != nil {
		return err
	}
	values, _ := schemalog.Measure([]byte(r.Text))
	allowed := int(q.memoryLimit / limitPerValue)
	if allowed > 0 && values > allowed {
		return subjects.TooLarge.Errorf("The schema has more than the %d values that kalda.memory.limit has room for", allowed)
	}
	return nil
}

func (q *request) register() (any, error) {
	var r registration
	if err := q.decodeSchema(&r, &r.Request); err != nil {
		return nil, err
	}
	return q.write(func(s *subjects.State) (any, []schemalog.Record, error) {
		if found, err := q.findImport(s, r.Request, q.mayWrite); found != nil || err != nil {
			return found, nil, err
		}
		if err := q.authorizeSchema(s, acl.Write, &r.Request); err != nil {
			return nil, nil, err
		}
		v, records, err := q.planRegister(s, r)
		if err == nil && r.ID <= 0 && s.IsUnused() {
			v, records, err = q.planFirstID(s, r)
		}
		if err == nil {
			err = q.parser().checkTags(s, &r, v)
		}
		if err == nil && r.ID > 0 && len(records) > 0 { // An import takes ids that all subjects share.
			err = q.authorizeOnCluster()
		}
		if err != nil {
			return nil, nil, err
		}
		answer, err := q.show(s, v)
		return answer, records, err
	})
}

// planFirstID registers in an unused registry. The cluster's records may carry ids all the same, as after
// _schemas was deleted, or after a copy without it.
func (q *request) planFirstID(
	s *subjects.State, r registration,
) (*subjects.Version, []schemalog.Record, error) {
	if err := q.checkNoForeignTopic(); err != nil {
		return nil, nil, err
	}
	if used := q.store.FindUsedID(q.ctx()); used > 0 {
		return s.PlanRegisterAbove(q.parser(), r.Request, used, time.Now())
	}
	return s.PlanRegister(q.parser(), r.Request)
}

// checkNoForeignTopic refuses the first id while the cluster's records may carry those of another registry.
func (q *request) checkNoForeignTopic() error {
	topic := q.store.FindForeignTopic(q.ctx())
	if topic == "" {
		return nil
	}
	if !q.user.Allows(acl.Describe, acl.Topic, topic) {
		topic = "that the broker's log names"
	}
	return subjects.NotPermitted.Errorf("_schemas is empty, but the topic %s holds another registry (kafkastore.topic), whose ids would get new meanings. Copy its records into _schemas; see docs/how-to/take-over-schemas.md. To start a separate registry, set the mode READWRITE with PUT /mode", topic)
}

func (q *request) planRegister(
	s *subjects.State, r registration,
) (*subjects.Version, []schemalog.Record, error) {
	v, records, err := s.PlanRegister(q.parser(), r.Request)
	refusal, refused := errors.AsType[*subjects.Error](err)
	failedCheck := refused && refusal.Code == subjects.Incompatible || errors.Is(err, subjects.ErrNoVerdict)
	if !failedCheck || !q.flag("force") {
		return v, records, err
	}
	// Overriding the level takes the same permission as changing it.
	if err := q.authorize(acl.AlterConfigs, r.Subject); err != nil {
		return nil, nil, err
	}
	return s.PlanForcedRegister(q.parser(), r.Request)
}

func (q *request) lookUp() (any, error) {
	var r subjects.Request
	if err := q.decodeSchema(&r, &r); err != nil {
		return nil, err
	}
	return q.read(func(s *subjects.State) (any, error) {
		if found, err := q.findImport(s, r, q.mayRead); found != nil || err != nil {
			return found, err
		}
		if err := q.authorizeSchema(s, acl.Describe, &r); err != nil {
			return nil, err
		}
		v, err := s.Lookup(q.parser(), r, q.flag("deleted"))
		if err != nil {
			return nil, err
		}
		return q.show(s, v)
	})
}

func (q *request) checkCompatibility() (any, error) {
	var r subjects.Request
	var number int32
	err := q.decodeSchema(&r, &r)
	if err == nil && q.arg != "" {
		number, err = q.versionNumber()
	}
	if err != nil {
		return nil, err
	}
	return q.read(func(s *subjects.State) (any, error) {
		if err := q.authorizeSchema(s, acl.Describe, &r); err != nil {
			return nil, err
		}
		reasons, err := s.Check(q.parser(), r, number)
		answer := object{"is_compatible": len(reasons) == 0}
		if q.flag("verbose") {
			answer["messages"] = append([]string{}, reasons...)
		}
		return answer, err
	})
}

func (q *request) versions(s *subjects.State) ([]*subjects.Version, error) {
	subject, err := q.target(s, acl.Describe)
	if err != nil {
		return nil, err
	}
	versions, err := s.Versions(subject, q.flag("deleted") || q.flag("deletedOnly"))
	return q.listed(slices.Values(versions)), err
}

func (q *request) listVersions() (any, error) {
	return q.read(func(s *subjects.State) (any, error) {
		versions, err := q.versions(s)
		numbers := numbersOf(versions)
		for i, v := range versions {
			if v.Deleted && q.flag("deletedAsNegative") {
				numbers[i] = -v.Version
			}
		}
		return page(q, numbers), err
	})
}

// getByMetadata returns the newest version that has the given properties.
func (q *request) getByMetadata() (any, error) {
	return q.read(func(s *subjects.State) (any, error) {
		versions, err := q.versions(s)
		if err != nil {
			return nil, err
		}
		for _, v := range slices.Backward(versions) {
			has := func(key, value string) bool { return subjects.Property(&v.Body, key) == value }
			if slices.EqualFunc(q.query["key"], q.query["value"], has) {
				return q.show(s, v)
			}
		}
		return nil, subjects.SchemaNotFound.Errorf("Schema not found")
	})
}

// readVersion answers from the version that the path names.
func (q *request) readVersion(answer func(*subjects.State, *subjects.Version) (any, error)) (any, error) {
	number, err := q.versionNumber()
	if err != nil {
		return nil, err
	}
	return q.read(func(s *subjects.State) (any, error) {
		v, err := q.readableVersion(s, number)
		if err != nil {
			return nil, err
		}
		return answer(s, v)
	})
}

func (q *request) getVersion() (any, error) {
	return q.readVersion(func(s *subjects.State, v *subjects.Version) (any, error) {
		return q.show(s, v)
	})
}

func (q *request) listReferrers() (any, error) {
	return q.readVersion(func(s *subjects.State, v *subjects.Version) (any, error) {
		var ids []int32
		for _, referrer := range q.listed(s.Referrers(v)) {
			ids = append(ids, referrer.ID)
		}
		slices.Sort(ids)
		return page(q, slices.Compact(ids)), nil
	})
}

func (q *request) deleteSubject() (any, error) {
	return q.write(func(s *subjects.State) (any, []schemalog.Record, error) {
		subject, err := q.target(s, acl.Delete)
		if err != nil {
			return nil, nil, err
		}
		versions, records, err := s.PlanDeleteSubject(subject, q.flag("permanent"))
		return numbersOf(versions), records, err
	})
}

func (q *request) deleteVersion() (any, error) {
	number, err := q.versionNumber()
	if err != nil {
		return nil, err
	}
	return q.write(func(s *subjects.State) (any, []schemalog.Record, error) {
		subject, err := q.target(s, acl.Delete)
		if err != nil {
			return nil, nil, err
		}
		v, records, err := s.PlanDeleteVersion(subject, number, q.flag("permanent"))
		if err != nil {
			return nil, nil, err
		}
		return v.Version, records, nil
	})
}

func numbersOf(versions []*subjects.Version) (numbers []int32) {
	for _, v := range versions {
		numbers = append(numbers, v.Version)
	}
	return numbers
}
