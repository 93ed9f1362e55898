package pages

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

type groupList struct {
	Groups []groupRow
	Pager  pager
	Sorter *request // nil if the list has a fixed order
}

type groupRow struct {
	*kafkaquery.Group
	Status      status
	MemberCount int
	Lag         int64
	Age         time.Duration
}

// Uncommitted counts the group's partitions that have no commit.
func (g groupRow) Uncommitted() (n int) {
	for _, o := range g.Offsets {
		if !o.HasCommit() {
			n++
		}
	}
	return n
}

// groupsByLag returns the groups that the user may see and has searched for, with their lag in one topic or
// in all. The group that is furthest behind comes first.
func groupsByLag(ctx context.Context, r *request, topic string) []*kafkaquery.Group {
	groups, err := r.cluster.Groups(ctx)
	r.warn(err)
	groups = slices.DeleteFunc(groups, func(g *kafkaquery.Group) bool { return !r.matches(g.Name) })
	r.warn(r.cluster.LoadMembers(ctx, groups))
	r.warn(r.cluster.LoadLag(ctx, groups, topic))
	lags := make(map[*kafkaquery.Group]int64, len(groups))
	for _, g := range groups {
		for _, o := range g.Offsets {
			lags[g] += max(0, o.Lag)
		}
	}
	slices.SortStableFunc(groups, func(a, b *kafkaquery.Group) int { return cmp.Compare(lags[b], lags[a]) })
	return groups
}

var groupColumns = columns[groupRow]{
	"group":            by(func(g groupRow) string { return g.Name }),
	"group-state":      by(func(g groupRow) string { return g.State }),
	"type":             by(func(g groupRow) string { return g.Type }),
	"members":          by(func(g groupRow) int { return g.MemberCount }),
	"group-partitions": by(func(g groupRow) int { return len(g.Offsets) }),
	"lag":              by(func(g groupRow) int64 { return g.Lag }),
	"age":              by(func(g groupRow) time.Duration { return g.Age }),
}

// listGroups returns one page of groups. It loads the other pages' lag in time only to sort by it.
func listGroups(ctx context.Context, r *request, parameter string, groups []*kafkaquery.Group) *groupList {
	column, _ := r.sortedBy()
	if column == "age" {
		r.warn(r.cluster.LoadAges(ctx, groups))
	}
	list, rows := &groupList{Sorter: r}, groupRows(groups)
	groupColumns.sort(r, rows)
	list.Groups, list.Pager = paginate(r, parameter, rows)
	if column != "age" {
		shown := make([]*kafkaquery.Group, len(list.Groups))
		for i, row := range list.Groups {
			shown[i] = row.Group
		}
		list.Groups = describeGroups(ctx, r, shown)
	}
	return list
}

// describeGroups loads what is needed only for the groups on the page.
func describeGroups(ctx context.Context, r *request, groups []*kafkaquery.Group) []groupRow {
	r.warn(r.cluster.LoadAges(ctx, groups))
	return groupRows(groups)
}

func groupRows(groups []*kafkaquery.Group) (rows []groupRow) {
	for _, g := range groups {
		row := groupRow{g, status{warning, g.State}, kafkaquery.Unknown, kafkaquery.Unknown, kafkaquery.Unknown}
		switch g.State {
		case "Stable":
			row.Status.Level = good
		case "Empty", "Dead":
			row.Status.Level = neutral
		}
		if g.MembersKnown {
			row.MemberCount = len(g.Members)
		}
		if g.OffsetsKnown {
			row.Lag, row.Age = kafkaquery.TotalLag(g.Offsets)
		}
		rows = append(rows, row)
	}
	return rows
}

func groupsPage(ctx context.Context, r *request) (any, error) {
	return listGroups(ctx, r, "page", groupsByLag(ctx, r, kafkaquery.AllTopics)), nil
}

type groupDetail struct {
	Group              groupRow
	Offsets            []kafkaquery.Offset
	Owners             map[kafkaquery.Partition]string // client ids
	Members            []kafkaquery.Member
	Pager, MemberPager pager
}

var offsetColumns = columns[kafkaquery.Offset]{
	"topic":     func(a, b kafkaquery.Offset) int { return a.Compare(b.Partition) },
	"committed": by(func(o kafkaquery.Offset) int64 { return o.Committed }),
	"end":       by(func(o kafkaquery.Offset) int64 { return o.End }),
	"lag":       by(func(o kafkaquery.Offset) int64 { return o.Lag }),
	"age":       by(func(o kafkaquery.Offset) time.Duration { return o.Age }),
}

var memberColumns = columns[kafkaquery.Member]{
	"client":   by(func(m kafkaquery.Member) string { return m.ClientID }),
	"host":     by(func(m kafkaquery.Member) string { return m.Host }),
	"assigned": by(func(m kafkaquery.Member) int { return len(m.Assigned) }),
}

// group returns the group that the query names. It checks the ACLs first, which hides whether it exists.
func (r *request) group(ctx context.Context, op acl.Operation) (*kafkaquery.Group, error) {
	name := r.Query.Get("name")
	if err := r.require(op, acl.Group, name); err != nil {
		return nil, err
	}
	groups, err := r.cluster.Groups(ctx)
	i := slices.IndexFunc(groups, func(g *kafkaquery.Group) bool { return g.Name == name })
	if i < 0 {
		return nil, cmp.Or(err, refuse(http.StatusNotFound, "There is no group %s.", name))
	}
	r.Title = name
	return groups[i], nil
}

func groupPage(ctx context.Context, r *request) (any, error) {
	g, err := r.group(ctx, acl.Describe)
	if err != nil {
		return nil, err
	}
	groups := []*kafkaquery.Group{g}
	r.warn(r.cluster.LoadMembers(ctx, groups))
	r.warn(r.cluster.LoadLag(ctx, groups, kafkaquery.AllTopics))
	d := &groupDetail{Group: describeGroups(ctx, r, groups)[0], Owners: map[kafkaquery.Partition]string{}}
	for _, m := range d.Group.Members {
		for _, p := range m.Assigned {
			d.Owners[p] = cmp.Or(m.ClientID, m.ID)
		}
	}
	offsetColumns.sort(r, d.Group.Offsets)
	memberColumns.sort(r, d.Group.Members)
	d.Offsets, d.Pager = paginate(r, "page", d.Group.Offsets)
	d.Members, d.MemberPager = paginate(r, "members", d.Group.Members)
	return d, nil
}
