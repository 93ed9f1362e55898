package registry

import (
	"cmp"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/core/subjects"
	"github.com/kalda/kalda/internal/format/schemalog"
)

func (q *request) getByID() (any, error) {
	answer := func(s *subjects.State) (any, error) {
		if !q.query.Has("subject") {
			return q.showBody(s, q.versionsOfID(s), false)
		}
		return q.showBody(s, q.closestFirst(s, q.versionsOfID(s)), true)
	}
	if q.flag("fetchMaxId") {
		return q.read(answer)
	}
	return q.readCurrent(answer)
}

func (q *request) getByGUID() (any, error) {
	guid, ok := schemalog.ParseGUID(q.arg)
	if !ok {
		return nil, q.errNoSchema()
	}
	return q.readCurrent(func(s *subjects.State) (any, error) {
		return q.showBody(s, q.closestFirst(s, s.WithGUID(guid)), false)
	})
}

// askedSubject returns the parameter subject in the path's context. Without one, it returns that context.
func (q *request) askedSubject() string { return subjects.Qualify(q.context, q.query.Get("subject")) }

// closestFirst orders a schema's versions by how well they fit the asked subject. That matters for a guid,
// which is the same in all contexts even if its references name different schemas there.
func (q *request) closestFirst(s *subjects.State, versions iter.Seq[*subjects.Version],
) iter.Seq[*subjects.Version] {
	asked := s.Resolve(q.askedSubject())
	askedContext, askedName := subjects.Split(asked)
	distance := func(v *subjects.Version) int {
		switch context, name := subjects.Split(v.Subject); {
		case v.Subject == asked:
			return 0
		case name == askedName && askedContext == subjects.DefaultContext: // See State.Locate.
			return 1
		case context == askedContext:
			return 2
		}
		return 3
	}
	return slices.Values(slices.SortedFunc(versions, func(a, b *subjects.Version) int {
		contextOfA, _ := subjects.Split(a.Subject)
		contextOfB, _ := subjects.Split(b.Subject)
		return cmp.Or(distance(a)-distance(b), cmp.Compare(contextOfA, contextOfB), // The default context is first.
			cmp.Compare(a.Subject, b.Subject), cmp.Compare(b.Version, a.Version))
	}))
}

func (q *request) errNoSchema() error {
	return subjects.SchemaNotFound.Errorf("Schema %s not found", q.arg)
}

func (q *request) versionsOfID(s *subjects.State) iter.Seq[*subjects.Version] {
	id, err := strconv.ParseInt(q.arg, 10, 32)
	if err != nil {
		id = -1 // No schema has it.
	}
	subject := s.Resolve(q.askedSubject())
	return s.WithID(int32(id), s.Locate(int32(id), subject))
}

// firstReadable returns the first of a schema's versions that the user may see.
func (q *request) firstReadable(versions iter.Seq[*subjects.Version]) (*subjects.Version, error) {
	exists := false
	for v := range versions {
		if MayRead(q.user, v.Subject) {
			return v, nil
		}
		exists = true
	}
	if exists {
		return nil, subjects.Forbidden.Errorf("Schema %s needs the permission DESCRIBE on the topic of one of its subjects", q.arg)
	}
	return nil, q.errNoSchema()
}

// showBody answers a look-up by id or guid. Some clients seek references in the context of the answer's
// subject, and others in the context that they asked for. So an answer from another context qualifies them.
func (q *request) showBody(s *subjects.State, versions iter.Seq[*subjects.Version], withSubject bool,
) (any, error) {
	v, err := q.readableSchema(s, versions)
	if err != nil {
		return nil, err
	}
	answer, err := q.show(s, v)
	*answer = schemaAnswer{GUID: answer.GUID, Body: answer.Body}
	if withSubject && q.mayRead(v.Subject) {
		answer.Subject, answer.Version = v.Subject, v.Version
	}
	context, _ := subjects.Split(v.Subject)
	if asked, _ := subjects.Split(q.askedSubject()); asked != context {
		answer.References = slices.Clone(v.References)
		for i, ref := range v.References {
			answer.References[i].Subject = subjects.Absolute(subjects.Sibling(v.Subject, ref.Subject))
		}
	}
	if q.flag("fetchMaxId") {
		answer.MaxID = s.MaxID(v.Subject)
	}
	return answer, err
}

// listed returns the versions that the request selects and the user may see.
func (q *request) listed(versions iter.Seq[*subjects.Version]) (list []*subjects.Version) {
	for v := range versions {
		if q.lists(v) && MayRead(q.user, v.Subject) {
			list = append(list, v)
		}
	}
	return list
}

func (q *request) listSubjectsOfID() (any, error) {
	return q.read(func(s *subjects.State) (any, error) {
		_, err := q.firstReadable(q.versionsOfID(s))
		return page(q, subjectsOf(q.listed(q.versionsOfID(s)))), err
	})
}

func (q *request) listVersionsOfID() (any, error) {
	return q.read(func(s *subjects.State) (any, error) {
		var list []object
		for _, v := range q.listed(q.versionsOfID(s)) {
			list = append(list, object{"subject": v.Subject, "version": v.Version})
		}
		_, err := q.firstReadable(q.versionsOfID(s))
		return page(q, list), err
	})
}

// subjectPrefix returns what a listing selects. Without that parameter or a context in the path, the subjects
// of all contexts match.
func (q *request) subjectPrefix() string {
	prefix := q.query.Get("subjectPrefix")
	if q.context != subjects.DefaultContext {
		prefix = subjects.Qualify(q.context, strings.TrimPrefix(prefix, subjects.AnyContext))
	} else if !q.query.Has("subjectPrefix") {
		prefix = subjects.AnyContext
	}
	return prefix
}

// matching returns the listed versions whose subjects have the subjectPrefix, or are keys of aliases.
func (q *request) matching(s *subjects.State, aliases map[string][]string) []*subjects.Version {
	prefix := q.subjectPrefix()
	return slices.DeleteFunc(q.listed(s.All()), func(v *subjects.Version) bool {
		return !subjects.HasPrefix(v.Subject, prefix) && aliases[v.Subject] == nil
	})
}

// matchingAliases returns, by subject, the aliases that the request asks for and the user may see.
func (q *request) matchingAliases(s *subjects.State) map[string][]string {
	if !q.flag("aliases") {
		return nil
	}
	prefix, matching := q.subjectPrefix(), map[string][]string{}
	for subject, aliases := range s.Aliases() {
		for _, alias := range aliases {
			if subjects.HasPrefix(alias, prefix) && MayRead(q.user, alias) {
				matching[subject] = append(matching[subject], alias)
			}
		}
	}
	return matching
}

func (q *request) listSchemas() (any, error) {
	if err := q.checkNoAssociationFilter(); err != nil {
		return nil, err
	}
	ruleType := q.query.Get("ruleType")
	return q.read(func(s *subjects.State) (any, error) {
		aliases := q.matchingAliases(s)
		list := slices.DeleteFunc(q.matching(s, aliases), func(v *subjects.Version) bool {
			isSuperseded := q.flag("latestOnly") && v != s.Newest(v.Subject, q.flag("deleted"))
			lacksRule := ruleType != "" && !v.HasRule(ruleType)
			return isSuperseded || lacksRule
		})
		return versionList{page(q, list), aliases}, nil
	})
}

func (q *request) listSubjects() (any, error) {
	return q.read(func(s *subjects.State) (any, error) {
		names := slices.DeleteFunc(subjectsOf(q.matching(s, nil)), func(subject string) bool {
			return q.flag("deletedOnly") && s.Newest(subject, false) != nil
		})
		return page(q, names), nil
	})
}

func (q *request) listContexts() (any, error) {
	return q.read(func(s *subjects.State) (any, error) {
		contexts := slices.DeleteFunc(s.Contexts(), func(context string) bool {
			return !strings.HasPrefix(context, q.query.Get("contextPrefix"))
		})
		return page(q, contexts), nil
	})
}

func subjectsOf(sorted []*subjects.Version) (names []string) {
	for _, v := range sorted {
		names = append(names, v.Subject)
	}
	return slices.Compact(names)
}
