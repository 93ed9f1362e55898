package registry

import (
	"strings"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/subjects"
	"github.com/kalda/kalda/internal/format/schemalog"
)

// authorizeSettings checks an operation on the path's settings. Every user may read those of a scope.
func (q *request) authorizeSettings(op acl.Operation) error {
	switch {
	case !subjects.IsScope(q.subject):
		return q.authorize(op, q.subject)
	case op == acl.Describe:
		return nil
	}
	return q.authorizeOnCluster()
}

// inherits reports whether a request asks for the settings in effect, and not only for the subject's own.
func (q *request) inherits() bool { return subjects.IsScope(q.subject) || q.flag("defaultToGlobal") }

func (q *request) getConfig() (any, error) {
	if err := q.authorizeSettings(acl.Describe); err != nil {
		return nil, err
	}
	return q.read(func(s *subjects.State) (any, error) {
		if q.inherits() {
			return s.Config(q.subject), nil
		}
		return s.OwnConfig(q.subject)
	})
}

func (q *request) putConfig() (any, error) {
	if err := q.authorizeSettings(acl.AlterConfigs); err != nil {
		return nil, err
	}
	var changes schemalog.Settings
	if err := q.decodeBody(&changes); err != nil {
		return nil, err
	}
	// An alias redirects other users' writes and deletions, so it needs the same permission on its target.
	if alias := changes.Text("alias"); alias != "" {
		if err := q.authorize(acl.AlterConfigs, subjects.Sibling(q.subject, alias)); err != nil {
			return nil, err
		}
	}
	return q.write(func(s *subjects.State) (any, []schemalog.Record, error) {
		records, err := s.PlanConfig(q.subject, changes)
		return changes, records, err
	})
}

func (q *request) deleteConfig() (any, error) {
	if err := q.authorizeSettings(acl.AlterConfigs); err != nil {
		return nil, err
	}
	return q.write(func(s *subjects.State) (any, []schemalog.Record, error) {
		records, err := s.PlanDeleteConfig(q.subject)
		return s.Config(q.subject), records, err
	})
}

func (q *request) getMode() (any, error) {
	if err := q.authorizeSettings(acl.Describe); err != nil {
		return nil, err
	}
	return q.read(func(s *subjects.State) (any, error) {
		if q.inherits() {
			return object{"mode": s.Mode(q.subject)}, nil
		}
		mode, err := s.OwnMode(q.subject)
		return object{"mode": mode}, err
	})
}

func (q *request) putMode() (any, error) {
	if err := q.authorizeSettings(acl.AlterConfigs); err != nil {
		return nil, err
	}
	var body struct{ Mode string }
	if err := q.decodeBody(&body); err != nil {
		return nil, err
	}
	mode := strings.ToUpper(body.Mode)
	return q.write(func(s *subjects.State) (any, []schemalog.Record, error) {
		records, err := s.PlanMode(q.subject, mode, q.flag("force"))
		return object{"mode": mode}, records, err
	})
}

func (q *request) deleteMode() (any, error) {
	if err := q.authorizeSettings(acl.AlterConfigs); err != nil {
		return nil, err
	}
	return q.write(func(s *subjects.State) (any, []schemalog.Record, error) {
		if q.flag("recursive") && subjects.IsScope(q.subject) {
			return object{"mode": s.Mode(q.subject)}, s.PlanDeleteModes(q.subject), nil
		}
		records, err := s.PlanDeleteMode(q.subject)
		return object{"mode": s.Mode(q.subject)}, records, err
	})
}
