package registry

import (
	"iter"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/subjects"
	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/kafka/authorizer"
)

// topicOf returns the topic whose ACLs govern a subject, whether or not that topic exists.
func topicOf(subject string) string {
	_, name := subjects.Split(subject)
	if topic, ok := strings.CutSuffix(name, "-key"); ok {
		return topic
	}
	return strings.TrimSuffix(name, "-value")
}

// MayRead reports whether a user may see a subject and its schemas. Whoever may read _schemas sees them all.
func MayRead(user authorizer.Session, subject string) bool {
	return user.Allows(acl.Describe, acl.Topic, topicOf(subject)) ||
		user.Allows(acl.Read, acl.Topic, schemalog.Topic)
}

// authorize checks an operation on a subject. Describe stands for every kind of read.
func (q *request) authorize(op acl.Operation, subject string) error {
	if op == acl.Describe && MayRead(q.user, subject) || q.user.Authorize(op, acl.Topic, topicOf(subject)) {
		return nil
	}
	return subjects.Forbidden.Errorf("Subject '%s' needs the permission %v on the topic '%s'",
		subject, op, topicOf(subject))
}

func (q *request) authorizeOnCluster() error {
	if q.user.Authorize(acl.AlterConfigs, acl.Cluster, acl.ClusterName) {
		return nil
	}
	return subjects.Forbidden.Errorf("This needs the permission %v on the cluster", acl.AlterConfigs)
}

// target returns the subject that the path names, or for which it is an alias, if the user may act on that.
func (q *request) target(s *subjects.State, op acl.Operation) (string, error) {
	subject := s.Resolve(q.subject)
	return subject, q.authorize(op, subject)
}

// authorizeSchema completes a schema that a client has sent, and checks its subject and its references.
func (q *request) authorizeSchema(s *subjects.State, op acl.Operation, r *subjects.Request) (err error) {
	r.Normalize = q.flag("normalize")
	if r.Subject, err = q.target(s, op); err != nil {
		return err
	}
	return q.authorizeReferences(s, op, r)
}

// authorizeReferences lets a schema refer only to what the user may read. A stored reference gives a lasting
// right to all readers of its subject. So a registration cannot rest on a right that comes from another
// subject's reference, but it may keep what its own subject refers to already.
func (q *request) authorizeReferences(s *subjects.State, op acl.Operation, r *subjects.Request) error {
	grants := q.mayRead
	if op != acl.Describe {
		grants = func(subject string) bool { return subject == r.Subject }
	}
	allowed := map[*subjects.Version]bool{}
	for _, ref := range r.References {
		subject := subjects.Sibling(r.Subject, ref.Subject)
		if q.mayRead(subject) {
			continue
		}
		v, err := s.Version(subject, ref.Version, true)
		isFixed := err == nil && ref.Version != subjects.Latest
		if isFixed && (allowed[v] || s.IsNeededBy(v, grants)) {
			allowed[v] = true
		} else if err := q.authorize(acl.Describe, subject); err != nil {
			return err
		}
	}
	return nil
}

func (q *request) mayRead(subject string) bool { return MayRead(q.user, subject) }

func (q *request) mayWrite(subject string) bool {
	return q.user.Allows(acl.Write, acl.Topic, topicOf(subject))
}

// readableVersion returns a version of the path's subject. The right to read a schema extends to the versions
// that it refers to, but does not tell which other versions their subjects have.
func (q *request) readableVersion(s *subjects.State, number int32) (*subjects.Version, error) {
	subject := s.Resolve(q.subject)
	v, err := s.Version(subject, number, q.flag("deleted"))
	if err == nil && (q.mayRead(subject) || s.IsNeededBy(v, q.mayRead)) {
		return v, nil
	}
	if refusal := q.authorize(acl.Describe, subject); refusal != nil {
		return nil, refusal
	}
	return v, err
}

// readableSchema is like firstReadable, but also accepts a version that a readable schema refers to.
func (q *request) readableSchema(s *subjects.State, versions iter.Seq[*subjects.Version],
) (*subjects.Version, error) {
	readable, refusal := q.firstReadable(versions)
	if refusal == nil {
		return readable, nil
	}
	for v := range versions {
		if s.IsNeededBy(v, q.mayRead) {
			return v, nil
		}
	}
	return nil, refusal
}

// findImport serves a serializer, which looks up or registers each import of its schema to learn its version.
// If the user lacks a right on the path's subject, it returns the stored version with that text, provided
// that a subject on which the user has the right refers to it. Otherwise it returns nil.
func (q *request) findImport(s *subjects.State, r subjects.Request, may func(string) bool,
) (*schemaAnswer, error) {
	r.Subject, r.Normalize = s.Resolve(q.subject), q.flag("normalize")
	if may(r.Subject) || r.ID > 0 {
		return nil, nil
	}
	isNeeded := func(v *subjects.Version) bool { return s.IsNeededBy(v, may) }
	versions, _ := s.Versions(r.Subject, true) // An unknown subject has none.
	if !slices.ContainsFunc(versions, isNeeded) {
		return nil, nil
	}
	if err := q.authorizeReferences(s, acl.Describe, &r); err != nil {
		return nil, err
	}
	v, _ := s.Lookup(q.parser(), r, q.flag("deleted")) // Its refusals would tell of the other versions.
	if q.ctx().Err() != nil {
		return nil, errTimeout
	}
	if v == nil || !isNeeded(v) {
		return nil, nil
	}
	return q.show(s, v)
}
