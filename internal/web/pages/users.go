package pages

import (
	"context"
	"slices"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

// maxACLsInRow bounds the ACLs that are spelled out for one user. A link leads to the rest.
const maxACLsInRow = 8

type userList struct {
	Users       []userRow
	Pager       pager
	ACLsEnabled bool
}

type userRow struct {
	kafkaquery.User
	MoreACLs int
	IsSuper  bool // false if the visitor may not know
}

// SeesSuperUsers reports whether the visitor may know the super users. No API reveals them, so the console
// names them only to those who manage the ACLs.
func (r *request) SeesSuperUsers() bool { return r.User.MayOnCluster(acl.Alter) }

// SuperUsers returns the names in this node's super.users, if the visitor may know them.
func (r *request) SuperUsers() (names []string) {
	if r.Kafka.Policy == nil || !r.SeesSuperUsers() {
		return nil
	}
	for _, p := range r.Kafka.Policy.SuperUsers {
		if p.Type == "User" {
			names = append(names, p.Name)
		}
	}
	return names
}

// usersPage shows the same as `kalda users list`.
func usersPage(ctx context.Context, r *request) (any, error) {
	if err := r.needsCluster(); err != nil {
		return nil, err
	}
	all, err := r.cluster.Users(ctx)
	if err != nil {
		return nil, err
	}
	matchesResource := func(a kafkaquery.UserACL) bool { return r.matches(a.Name) }
	superUsers := r.SuperUsers()
	var rows []userRow
	for _, u := range all.Users {
		if !r.matches(u.Name) && !slices.ContainsFunc(u.ACLs, matchesResource) {
			continue
		}
		row := userRow{User: u, IsSuper: slices.Contains(superUsers, u.Name)}
		if len(u.ACLs) > maxACLsInRow {
			row.ACLs, row.MoreACLs = u.ACLs[:maxACLsInRow], len(u.ACLs)-maxACLsInRow
		}
		rows = append(rows, row)
	}
	list := userList{ACLsEnabled: all.ACLsEnabled}
	list.Users, list.Pager = paginate(r, "page", rows)
	return &list, nil
}
