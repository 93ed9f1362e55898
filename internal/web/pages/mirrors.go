package pages

import (
	"context"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

// mirrorView is what a user may see of a topic that a mirror or a restore writes.
type mirrorView struct {
	Status   status
	ReadOnly bool               // false for an ordinary topic that a mirror selects
	Source   *tags.MirrorSource // nil without the permission to read the topic's settings

	// The rest is from the tool's latest status.
	Reported       bool
	Age, Delay     time.Duration // the latter may be unknown
	Lag            int64
	Stopped        int
	Cause, Problem string
}

var mirrorBadges = [...]status{
	health.StateCurrent:    {good, "mirror"},
	health.StateUnknown:    {neutral, "mirror: state unknown"},
	health.StateFirstCopy:  {neutral, "mirror: first copy"},
	health.StateBehind:     {warning, "mirror: behind"},
	health.StateFailing:    {warning, "mirror: failing"},
	health.StateNotRunning: {warning, "mirror: not running"},
	health.StatePromoting:  {warning, "promotion unfinished"},
	health.StateRestoring:  {warning, "restore unfinished"},
	health.StateStopped:    {critical, "mirror: stopped"},
	health.StateOmitted:    {critical, "mirror: not copied"},
}

// loadMirrors returns the mirrors among some topics, by name. One partition holds the status of all, so the
// node reads it under its own identity.
func loadMirrors(ctx context.Context, r *request, topics ...*meta.Topic) map[string]*mirrorView {
	mirrors := health.MirrorsIn(r.cluster.Image(), slices.Values(topics))
	err := r.Kafka.AsNode().LoadMirrorStatus(ctx, mirrors)
	if r.SeesCluster() {
		r.warn(err)
	}
	omitted, _ := r.Kafka.AsNode().LoadOmittedTopics(ctx) // A cluster without mirrors needs no warning.
	views := make(map[string]*mirrorView, len(mirrors))
	for _, m := range slices.Concat(omitted, mirrors) {
		views[m.Topic] = newMirrorView(r, m)
	}
	return views
}

func newMirrorView(r *request, m *health.Mirror) *mirrorView {
	v := &mirrorView{Status: mirrorBadges[m.State()], Delay: kafkaquery.Unknown}
	v.ReadOnly = m.Setting.State != tags.NoMirror
	if v.ReadOnly && r.User.May(acl.DescribeConfigs, acl.Topic, m.Topic) {
		v.Source = &m.Setting.Source
	}
	if m.Status == nil {
		return v
	}
	v.Reported, v.Age = true, m.Age
	v.Lag, v.Stopped = m.Status.Lag, int(m.Status.Stopped)
	if delay, hasCaughtUp := m.Delay(); hasCaughtUp {
		v.Delay = delay
	}
	if r.User.SeesTopic(mirrorlog.Topic) { // These texts may name the source's hosts, and other topics.
		v.Cause, v.Problem = m.Status.Cause, m.Status.Problem
	}
	return v
}

// IsMirror reports whether a topic refuses writes because a mirror or a restore owns it.
func (r *request) IsMirror(topic string) bool {
	return r.cluster.Image().Mirror(topic).State != tags.NoMirror
}
