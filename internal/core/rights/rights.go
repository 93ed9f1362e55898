// Package rights translates between what a user may do, in the words of `kalda users` and `kalda apply`, and
// Kafka's ACLs.
//
// A right is a kind and a name, such as "produce orders-*", and stands for a few ACLs. The cluster stores
// only the ACLs, so a user holds a right exactly if it has all of them. Two rights may share an ACL.
package rights

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/core/acl"
)

// Kind is what a right allows.
type Kind int8

// The kinds of rights.
const (
	Produce         Kind = iota // write to topics
	Consume                     // read topics
	Group                       // join groups and commit their offsets
	TransactionalID             // run transactions
	Create                      // create topics and see their settings, as Kafka Streams does
	Manage                      // create, change and delete topics
)

// kinds holds the fewest ACLs for each kind. Read, Write and Alter imply Describe, AlterConfigs implies
// DescribeConfigs, and Write on any topic allows idempotent writes (KIP-679). No kind's operations are a
// subset of another's, so the ACLs show which rights were granted.
var kinds = [...]struct {
	name       string
	resource   acl.ResourceType
	operations []acl.Operation
}{
	Produce:         {"produce", acl.Topic, []acl.Operation{acl.Write}},
	Consume:         {"consume", acl.Topic, []acl.Operation{acl.Read}},
	Group:           {"group", acl.Group, []acl.Operation{acl.Read}},
	TransactionalID: {"transactional-id", acl.TransactionalID, []acl.Operation{acl.Write}},
	Create:          {"create", acl.Topic, []acl.Operation{acl.Create, acl.Describe, acl.DescribeConfigs}},
	Manage:          {"manage", acl.Topic, []acl.Operation{acl.Create, acl.Delete, acl.Alter, acl.AlterConfigs}},
}

// Kinds returns every kind, in the order in which rights are shown.
func Kinds() []Kind { return []Kind{Produce, Consume, Group, TransactionalID, Create, Manage} }

// String returns the kind's name, which is also its option in `kalda users`.
func (k Kind) String() string { return kinds[k].name }

// Right allows one kind of use of the resources with a name. A name that ends in * is a prefix.
type Right struct {
	Kind Kind
	Name string
}

func (r Right) String() string { return r.Kind.String() + " " + r.Name }

// ErrBadName is the error of Right.Check.
var ErrBadName = errors.New("neither a name nor a prefix with a final *")

// Check returns an error that wraps ErrBadName if the right's name cannot be what its author meant.
func (r Right) Check() error {
	stem := strings.TrimSuffix(r.Name, "*")
	isBadTopic := kinds[r.Kind].resource == acl.Topic && r.Name != acl.Wildcard && !IsTopicName(stem)
	if r.Name == "" || isBadTopic || strings.ContainsAny(stem, "*,") {
		return fmt.Errorf("%q is %w", r.Name, ErrBadName)
	}
	return nil
}

// IsTopicName reports whether name has the characters and the length of a topic's name.
func IsTopicName(name string) bool {
	const maxLength = 249
	isIllegal := func(c rune) bool { return !isAlphanumeric(c) && c != '.' && c != '_' && c != '-' }
	return name != "" && len(name) <= maxLength && !strings.ContainsFunc(name, isIllegal)
}

// isAlphanumeric reports whether c is an ASCII letter or digit.
func isAlphanumeric(c rune) bool {
	isLetter := ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z')
	isDigit := '0' <= c && c <= '9'
	return isLetter || isDigit
}

// LooksLikeRegexp reports whether the name ends like orders-.*, which is hardly meant as the prefix
// "orders-.".
func (r Right) LooksLikeRegexp() bool {
	return strings.HasSuffix(r.Name, "-.*") || strings.HasSuffix(r.Name, "_.*")
}

// ACLs returns the ACLs that the right stands for.
func (r Right) ACLs() []ACL {
	kind := kinds[r.Kind]
	pattern := ParsePattern(kind.resource, r.Name)
	acls := make([]ACL, len(kind.operations))
	for i, operation := range kind.operations {
		acls[i] = Allow(operation, pattern)
	}
	return acls
}

// Set is all that a user may do: named rights, and plain ACLs for whatever they cannot say.
type Set struct { //nolint:recvcheck // Only Add changes a set, and the others are called on literals.
	Rights []Right
	Plain  []ACL
}

// Add adds a right of one kind for each name.
func (s *Set) Add(kind Kind, names ...string) {
	for _, name := range names {
		s.Rights = append(s.Rights, Right{kind, name})
	}
}

// Names returns the names of the rights of one kind.
func (s Set) Names(kind Kind) (names []string) {
	for _, r := range s.Rights {
		if r.Kind == kind {
			names = append(names, r.Name)
		}
	}
	return names
}

// ACLs returns the ACLs that the set stands for, each once, in the order of the rights.
func (s Set) ACLs() (acls []ACL) {
	for _, r := range s.Rights {
		acls = append(acls, r.ACLs()...)
	}
	return without(append(acls, s.Plain...), nil)
}

// FromACLs returns the rights that a user with these ACLs holds, and the rest as plain ACLs. Both are sorted.
// The result's ACLs method returns the same ACLs again.
func FromACLs(acls []ACL) (s Set) {
	sorted := without(acls, nil)
	slices.SortFunc(sorted, Compare)
	has := setOf(sorted)
	lacks := func(a ACL) bool { return !has[a] }
	for _, kind := range Kinds() {
		for _, a := range sorted {
			right := Right{kind, PatternText(a.Pattern)}
			needed := right.ACLs()
			if needed[0] == a && right.Check() == nil && !slices.ContainsFunc(needed, lacks) {
				s.Rights = append(s.Rights, right)
			}
		}
	}
	s.Plain = without(sorted, s.ACLs())
	return s
}
