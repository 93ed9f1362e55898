package registry

import (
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
	for _, ref := range r.References {
		if err := q.authorize(acl.Describe, subjects.Sibling(r.Subject, ref.Subject)); err != nil {
			return err
		}
	}
	return nil
}
