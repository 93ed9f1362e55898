package pages

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/query/kafkaquery"
	"github.com/kalda/kalda/internal/web/actions"
)

type resetPreview struct {
	Group   string
	Topics  []string
	Problem string // why there is no plan
	Plan    actions.Plan
}

// Effect says what a move means for the group's consumers.
func (*resetPreview) Effect(m actions.Move) string {
	switch {
	case m.From == kafkaquery.Unknown:
		return "first commit"
	case m.To > m.From:
		return "skips " + formatNumber(m.To-m.From)
	case m.To < m.From:
		return "repeats " + formatNumber(m.From-m.To)
	}
	return "none"
}

// groupToReset returns the group that the query names, with its offsets.
func (r *request) groupToReset(ctx context.Context) (*kafkaquery.Group, error) {
	g, err := r.group(ctx, acl.Read)
	if err != nil {
		return nil, err
	}
	err = r.cluster.LoadLag(ctx, []*kafkaquery.Group{g}, kafkaquery.AllTopics)
	if !g.OffsetsKnown { // Any other error is about a partition, which may not be among those to reset.
		return nil, cmp.Or(err, errors.New("the group's offsets are not known"))
	}
	return g, nil
}

// resetForm also shows the preview, once the query says where to.
func resetForm(ctx context.Context, r *request) (any, error) {
	g, err := r.groupToReset(ctx)
	if err != nil {
		return nil, err
	}
	p := &resetPreview{Group: g.Name}
	for _, o := range g.Offsets {
		p.Topics = append(p.Topics, o.Topic)
	}
	p.Topics = slices.Compact(p.Topics)
	err = actions.CheckStopped(g)
	if err == nil && r.Query.Has("to") {
		p.Plan, err = planReset(ctx, r, g.Offsets)
	}
	if err != nil {
		p.Plan, p.Problem = nil, oneLine(err)
	}
	return p, nil
}

func planReset(ctx context.Context, r *request, offsets []kafkaquery.Offset) (actions.Plan, error) {
	target, err := r.resetTarget()
	if err != nil {
		return nil, err
	}
	topic, partition := r.Query.Get("topic"), strings.TrimSpace(r.Query.Get("partition"))
	offsets = slices.DeleteFunc(offsets, func(o kafkaquery.Offset) bool {
		return topic != "" && o.Topic != topic || partition != "" && strconv.Itoa(int(o.Partition)) != partition
	})
	plan, err := actions.PlanReset(ctx, r.cluster, offsets, target)
	if err != nil {
		return nil, err
	}
	return plan, r.requireTopicsOf(plan)
}

// requireTopicsOf keeps the coordinator from committing only those topics of a plan that the user may read.
func (r *request) requireTopicsOf(plan actions.Plan) error {
	for _, m := range plan {
		if err := r.require(acl.Read, acl.Topic, m.Topic); err != nil {
			return err
		}
	}
	return nil
}

func (r *request) resetTarget() (t actions.Target, err error) {
	t.Method = actions.Method(r.Query.Get("to"))
	text := strings.TrimSpace(r.Query.Get("value"))
	switch t.Method {
	case actions.ToEarliest, actions.ToLatest:
		if text != "" {
			err = refuse(http.StatusBadRequest, "A reset to the %s offset takes no value.", t.Method)
		}
	case actions.ToOffset:
		t.Value, err = parseOffset(text)
	case actions.ToTime:
		var ok bool
		if t.Value, ok = parseTime(text, r.Now); !ok {
			err = errBadTime
		}
	case actions.ByShift:
		if t.Value, err = strconv.ParseInt(strings.ReplaceAll(text, ",", ""), 10, 64); err != nil {
			err = refuse(http.StatusBadRequest, "The shift must be a whole number, such as -100.")
		}
	default:
		err = refuse(http.StatusBadRequest, "Choose earliest, latest, time, offset or shift.")
	}
	return t, err
}

func resetOffsets(ctx context.Context, r *request) (o actions.Outcome, err error) {
	g, err := r.groupToReset(ctx)
	if err != nil {
		return o, err
	}
	plan, err := actions.DecodePlan(r.Form.Get("plan"))
	if err != nil {
		return o, err
	}
	if err := r.requireTopicsOf(plan); err != nil {
		return o, err
	}
	err = actions.Reset(ctx, r.cluster, g, plan)
	if err == nil || errors.Is(err, kafkaquery.ErrUncertain) {
		o.Details = []any{"offsets", plan.String()}
	}
	if err != nil {
		return o, err
	}
	o.Message = "The group has new offsets in " + plural(len(plan), "partition") + "."
	o.Next = "group?name=" + url.QueryEscape(g.Name)
	return o, nil
}
