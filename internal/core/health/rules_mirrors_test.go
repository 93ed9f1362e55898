package health

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/format/tags"
)

func addMirror(c *Cluster, topic string) *Mirror {
	now := time.Unix(100_000, 0)
	m := &Mirror{Topic: topic, Status: &mirrorlog.Status{Time: now, CaughtUp: now, Groups: now}}
	m.Setting.State = tags.Mirroring
	c.Mirrors = append(c.Mirrors, m)
	return m
}

func TestMirrorFindings(t *testing.T) {
	var m *Mirror
	fallBehind := func() { m.Status.Time = m.Status.Time.Add(time.Minute) }
	for i, tc := range []struct {
		want   string
		change func()
	}{
		{"", func() { m.Status.Lag, m.Age = 1e6, mirrorlog.MaxHeartbeatInterval }},
		{"", func() { m.Status.Problem = "a leader has moved" }},
		{"", func() { m.Status, m.Unknown = nil, true }},
		{"info:mirror-behind", func() { m.Status.CaughtUp = time.Time{} }},
		{"warning:mirror-behind", fallBehind},
		{"warning:mirror-failing", func() { fallBehind(); m.Status.Problem = "refused" }},
		{"warning:mirror-failing", func() { m.Status.CaughtUp, m.Status.Problem = time.Time{}, "denied" }},
		{"warning:mirror-failing", func() { m.Status.Groups, m.Status.Problem = time.Time{}, "denied" }},
		{"warning:mirror-not-running", func() { fallBehind(); m.Age = time.Minute }},
		{"warning:mirror-not-running", func() { m.Status = nil }},
		{"error:mirror-stopped", func() { m.Status.Stopped, m.Age = 1, time.Hour }},
		{"warning:promotion-unfinished", func() { m.Setting.State = tags.MirrorSealed }},
		{"warning:restore-unfinished", func() { m.Setting.Source.Restore, m.Status = true, nil }},
		{"warning:restore-unfinished", func() { m.Setting.Source.Restore, m.Setting.State = true, tags.MirrorSealed }},
	} {
		c := healthyCluster()
		for n := range 1000 {
			m = addMirror(c, fmt.Sprint("orders", n))
			tc.change()
		}
		findings := c.Findings(nil)
		if got := summarize(t, findings); got != tc.want || len(fmt.Sprint(findings)) > 1000 {
			t.Errorf("case %d: got %.1000v, want %q", i, findings, tc.want)
		}
		if text := fmt.Sprint(c.Findings(seesNothing{})); strings.Contains(text, "orders") {
			t.Errorf("case %d: %s", i, text)
		}
	}
}

type seesOnly string

func (s seesOnly) SeesTopic(name string) bool { return name == string(s) }
func (seesOnly) SeesGroup(string) bool        { return false }

func TestMirrorsCauseIsPlainAndPrivate(t *testing.T) {
	c := healthyCluster()
	m := addMirror(c, "orders")
	m.Status.Stopped, m.Status.Cause = 2, "partition 3: secret\n\x1b[2J"
	if cause := c.Findings(nil)[0].Cause; !strings.HasSuffix(cause, "2 of its partitions: partition 3: secret [2J") {
		t.Errorf("the finding's cause is %q; want it to end with the mirror's cause, without control characters",
			cause)
	}
	for _, viewer := range []seesOnly{"orders", mirrorlog.Topic} {
		if cause := c.Findings(viewer)[0].Cause; strings.Contains(cause, "secret") {
			t.Error(cause)
		}
	}
}

func TestMirrorNotCopiedAgreesWithTheFindings(t *testing.T) {
	var m *Mirror
	omit := func(o mirrorlog.Omission) { m.Status.Omission, m.Status.Problem = o, "why" }
	for i, tc := range []struct {
		finding, reason string
		change          func()
	}{
		{"", "", func() {}},
		{"warning:mirror-failing", "why", func() { omit(mirrorlog.Missing) }},
		{"warning:mirror-failing", "why", func() { omit(mirrorlog.Unreadable) }},
		{"warning:mirror-failing", "why", func() { omit(mirrorlog.Incomplete) }},
		{"error:mirror-stopped", "why", func() { omit(mirrorlog.Refused) }},
		{"error:mirror-stopped", "why", func() { omit(mirrorlog.Stranded) }},
		{"error:mirror-stopped", "why", func() { omit("of a later release") }},
		{"error:mirror-stopped", "why", func() { m.Status.Stopped, m.Status.Cause = 1, "why" }},
		{"warning:mirror-not-running", "", func() { m.Age = time.Hour }}, // after --once
		{"warning:mirror-not-running", "why", func() { omit(mirrorlog.Missing); m.Age = time.Hour }},
		{"warning:mirror-not-running", "its mirror is no longer running", func() {
			m.Status.Started, m.Age = m.Status.Time, time.Hour
		}},
		{"warning:promotion-unfinished", "its promotion is unfinished", func() {
			m.Setting.State = tags.MirrorSealed
		}},
	} {
		c := healthyCluster()
		for _, topic := range []string{"orders", "audit"} {
			m = addMirror(c, topic)
			tc.change()
		}
		if got := summarize(t, c.Findings(nil)); got != tc.finding || m.NotCopied() != tc.reason {
			t.Errorf("case %d: got %q and %q", i, got, m.NotCopied())
		}
	}
}
