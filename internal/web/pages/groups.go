package pages

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

type groupList struct {
	Groups []groupRow
	Pager  pager
	Sorter *request // nil if the list has a fixed order
}

// groupRow sums up a group. In a list, the Group has neither members nor offsets.
type groupRow struct {
	*kafkaquery.Group
	Status      status
	MemberCount int
	Partitions  int
	Uncommitted int // the partitions that have no commit
	Lag         int64
	Age         time.Duration
	knownLag    int64 // Lag, but without the partitions that make it unknown
}

// groupSurvey loads the groups of one page in pieces, with their lag in one topic or in all.
type groupSurvey struct {
	r       *request
	cluster *kafkaquery.Cluster
	topic   string
	// loadsAllAges is for sorting by the lag in time. Otherwise that is loaded only for the rows that are shown.
	loadsAllAges bool
}

func newGroupSurvey(r *request, topic string) groupSurvey {
	column, _ := r.sortedBy()
	return groupSurvey{r: r, cluster: r.cluster.ForSurvey(), topic: topic, loadsAllAges: column == "age"}
}

// byLag returns the groups that the user may see and has searched for. The one that is furthest behind comes
// first.
func (s groupSurvey) byLag(ctx context.Context) []groupRow {
	groups, err := s.cluster.Groups(ctx)
	s.r.warn(err)
	groups = slices.DeleteFunc(groups, func(g *kafkaquery.Group) bool { return !s.r.matches(g.Name) })
	rows := s.load(ctx, groups, s.loadsAllAges)
	slices.SortStableFunc(rows, func(a, b groupRow) int { return cmp.Compare(b.knownLag, a.knownLag) })
	return rows
}

func (s groupSurvey) load(ctx context.Context, groups []*kafkaquery.Group, withAges bool) []groupRow {
	rows := make([]groupRow, 0, len(groups))
	for piece, err := range s.cluster.LagInPieces(ctx, groups, s.topic, s.cluster.PieceOffsets()) {
		s.r.warn(err)
		if withAges {
			s.r.warn(s.cluster.LoadAges(ctx, piece))
		}
		for _, g := range piece {
			rows = append(rows, newGroupRow(g))
		}
	}
	return rows
}

// addAges fills in the lag in time of the rows that are shown. It fetches the lagging groups' offsets again.
func (s groupSurvey) addAges(ctx context.Context, shown []groupRow) {
	if s.loadsAllAges {
		return
	}
	var lagging []*groupRow
	var groups []*kafkaquery.Group
	for i, row := range shown {
		if row.Lag > 0 {
			g := *row.Group
			g.OffsetsKnown = false
			lagging, groups = append(lagging, &shown[i]), append(groups, &g)
		}
	}
	for i, row := range s.load(ctx, groups, true) {
		lagging[i].Age = row.Age
	}
}

var groupColumns = columns[groupRow]{
	"group":            by(func(g groupRow) string { return g.Name }),
	"group-state":      by(func(g groupRow) string { return g.State }),
	"type":             by(func(g groupRow) string { return g.Type }),
	"members":          by(func(g groupRow) int { return g.MemberCount }),
	"group-partitions": by(func(g groupRow) int { return g.Partitions }),
	"lag":              by(func(g groupRow) int64 { return g.Lag }),
	"age":              by(func(g groupRow) time.Duration { return g.Age }),
}

// list returns one page of the rows. parameter names the query's page number.
func (s groupSurvey) list(ctx context.Context, parameter string, rows []groupRow) *groupList {
	list := &groupList{Sorter: s.r}
	groupColumns.sort(s.r, rows)
	list.Groups, list.Pager = paginate(s.r, parameter, rows)
	s.addAges(ctx, list.Groups)
	return list
}

func newGroupRow(g *kafkaquery.Group) groupRow {
	row := groupRow{
		Group: g, Status: status{warning, g.State}, Partitions: len(g.Offsets),
		MemberCount: kafkaquery.Unknown, Lag: kafkaquery.Unknown, Age: kafkaquery.Unknown,
	}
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
	for _, o := range g.Offsets {
		row.knownLag += max(0, o.Lag)
		if !o.HasCommit() {
			row.Uncommitted++
		}
	}
	return row
}

func groupsPage(ctx context.Context, r *request) (any, error) {
	survey := newGroupSurvey(r, kafkaquery.AllTopics)
	return survey.list(ctx, "page", survey.byLag(ctx)), nil
}

type groupDetail struct {
	Group              groupRow
	Charts             chartGroup
	Offsets            []kafkaquery.Offset
	Owners             map[ident.TopicPartition]string // client ids
	Members            []kafkaquery.Member
	Pager, MemberPager pager
}

var offsetColumns = columns[kafkaquery.Offset]{
	"topic":     func(a, b kafkaquery.Offset) int { return a.Compare(b.TopicPartition) },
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
	r.warn(r.cluster.LoadAges(ctx, groups))
	d := &groupDetail{Group: newGroupRow(g), Owners: map[ident.TopicPartition]string{}}
	d.Charts = r.groupCharts(g)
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
