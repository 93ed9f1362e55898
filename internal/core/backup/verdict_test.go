package backup

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/format/tags"
)

func TestJudge(t *testing.T) {
	topic := wholeManifest().Topics[0]
	if v := JudgeTopics(Coverage{0: {{0, 5}}, 1: {{0, 9}}}, topic); !v.Whole() || v.Has(Lost) {
		t.Fatal(v)
	}
	topic.Partitions[1].Stop = &backupfile.Stop{Cause: "why", Message: "because"}
	topic.AddFault("of a later release", "unknown")
	want := Verdict{
		{Lost, "", "a-0: offsets 3 to 4 are in a damaged or missing pack"},
		{OfTopic, "of a later release", "topic a: unknown"},
		{Stopped, "why", "a-1 stopped at offset 5 (why): because"},
	}
	if got := JudgeTopics(Coverage{0: {{0, 3}}, 1: {{0, 5}}}, topic); !slices.Equal(got, want) {
		t.Error(got)
	}
	if v := Judge(&topic, 1, nil); !v.Has(OfTopic) || v.Has(Lost) {
		t.Error(v)
	}
}

func TestJudgeStandby(t *testing.T) {
	now := time.Unix(1e9, 0)
	for _, c := range []struct {
		change  func(*health.Mirror)
		text    string
		isFault bool
	}{
		{func(*health.Mirror) {}, "", false},
		{func(m *health.Mirror) { m.Age = 48 * time.Hour }, "48h0m0s before", false},
		{func(m *health.Mirror) { m.Status.CaughtUp = now.Add(-time.Hour) }, "1h0m0s before", false},
		{func(m *health.Mirror) { m.Status.Problem, m.Status.Groups = "x", now.Add(-time.Hour) }, "1h0m0s", false},
		{func(m *health.Mirror) { m.Status = nil }, "no mirror had reported", false},
		{func(m *health.Mirror) { m.Status, m.Unknown = nil, true }, "could not be read", false},
		{func(m *health.Mirror) { m.Setting.State = tags.MirrorSealed }, "promotion", false},
		{func(m *health.Mirror) { m.Setting.Source.Restore = true }, "restore was unfinished", true},
		{func(m *health.Mirror) { m.Status.Stopped = 1 }, "had stopped", true},
		{func(m *health.Mirror) { m.Status.Omission = mirrorlog.Incomplete }, "copied its records", false},
		{func(m *health.Mirror) { m.Status.Omission = mirrorlog.Unreadable }, "did not copy", true},
		{func(m *health.Mirror) { m.Status.CaughtUp, m.Status.Lag = time.Time{}, 7 }, "lacked 7", true},
	} {
		m := &health.Mirror{Status: &mirrorlog.Status{Time: now, CaughtUp: now, Groups: now}}
		c.change(m)
		text, isFault := JudgeStandby(m)
		if !strings.Contains(text, c.text) || (text == "") != (c.text == "") || isFault != c.isFault {
			t.Errorf("got %q, %v; want %q, %v", text, isFault, c.text, c.isFault)
		}
	}
}
