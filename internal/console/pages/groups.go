package pages

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/console/kafkaquery"
)

type groupList struct {
	Groups []groupRow
	Pager  pager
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

// groupsByLag returns the groups that the user may see and has searched for, with their lag in some topics.
// The group that is furthest behind comes first.
func groupsByLag(ctx context.Context, r *request, topics func(string) bool) []*kafkaquery.Group {
	groups, err := r.Kafka.Groups(ctx)
	r.warn(err)
	groups = slices.DeleteFunc(groups, func(g *kafkaquery.Group) bool {
		return !r.matches(g.Name) || !r.User.SeesGroup(g.Name)
	})
	r.warn(r.Kafka.LoadMembers(ctx, groups))
	r.warn(r.Kafka.LoadLag(ctx, groups, topics))
	lags := make(map[*kafkaquery.Group]int64, len(groups))
	for _, g := range groups {
		for _, o := range g.Offsets {
			lags[g] += max(0, o.Lag)
		}
	}
	slices.SortStableFunc(groups, func(a, b *kafkaquery.Group) int { return cmp.Compare(lags[b], lags[a]) })
	return groups
}

// describeGroups loads what is needed only for the groups on the page.
func describeGroups(ctx context.Context, r *request, groups []*kafkaquery.Group) (rows []groupRow) {
	r.warn(r.Kafka.LoadAges(ctx, groups))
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
	groups, position := paginate(r, "page", groupsByLag(ctx, r, r.User.SeesTopic))
	return &groupList{describeGroups(ctx, r, groups), position}, nil
}

type groupDetail struct {
	Group              groupRow
	Offsets            []kafkaquery.Offset
	Owners             map[kafkaquery.Partition]string // client ids
	Members            []kafkaquery.Member
	Pager, MemberPager pager
}

func groupPage(ctx context.Context, r *request) (any, error) {
	name := r.Query.Get("name")
	if !r.User.SeesGroup(name) {
		return nil, refuse(http.StatusForbidden, "You lack the DESCRIBE permission on group %s.", name)
	}
	groups, err := r.Kafka.Groups(ctx)
	groups = slices.DeleteFunc(groups, func(g *kafkaquery.Group) bool { return g.Name != name })
	if len(groups) == 0 {
		return nil, cmp.Or(err, refuse(http.StatusNotFound, "There is no group %s.", name))
	}
	r.Title = name
	r.warn(r.Kafka.LoadMembers(ctx, groups))
	r.warn(r.Kafka.LoadLag(ctx, groups, r.User.SeesTopic))
	d := &groupDetail{Group: describeGroups(ctx, r, groups)[0], Owners: map[kafkaquery.Partition]string{}}
	for _, m := range d.Group.Members {
		for _, p := range m.Assigned {
			d.Owners[p] = cmp.Or(m.ClientID, m.ID)
		}
	}
	d.Offsets, d.Pager = paginate(r, "page", d.Group.Offsets)
	d.Members, d.MemberPager = paginate(r, "members", d.Group.Members)
	return d, nil
}
