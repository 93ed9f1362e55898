package group

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/record"
)

// run executes scenario lines.
func (w *harness) run(t *testing.T, lines ...string) {
	for _, line := range lines {
		w.runLine(t, line)
	}
}

func (w *harness) expectTarget(t *testing.T, member, want string) {
	t.Helper()
	if got := partitionsText(w.core.group("g").consumer.target[member]); got != want {
		t.Fatalf("the target of %s is %s, want %s, after\n%s", member, got, want, &w.out)
	}
}

// The metadata changes all the time, so each of B's heartbeats, 15 s apart, finds a refresh due.
func TestNewRegexIsResolvedWhileARefreshIsDue(t *testing.T) {
	w := newHarness(Defaults())
	w.run(t, "topics a=1 b=1", "consumer-heartbeat A g join regex=a", "wait 11s", "topics", "consumer-heartbeat B g join regex=b")
	for range 5 {
		w.run(t, "wait 5s", "topics", "consumer-heartbeat A g", "wait 10s", "topics", "consumer-heartbeat B g")
	}
	w.expectTarget(t, "B", "[b-0]")
}

func TestRegexIsResolvedWithTheACLsOfItsSubscriber(t *testing.T) {
	w := newHarness(Defaults())
	beat := func(line string, visible ...string) {
		p := parseCommand(line)
		in := w.consumerHeartbeat(&p, "g")
		in.MayDescribe = func(topic string) bool { return slices.Contains(visible, topic) }
		w.labels = append(w.labels, in.Member)
		w.core.Step(w.now, Ref(len(w.labels)-1), in)
		w.drain(false, 0)
	}
	w.run(t, "topics a1=1 a2=1 b=1")
	beat("consumer-heartbeat A g join regex=a.*", "a1")
	beat("consumer-heartbeat B g join topics=b", "a2", "b")
	for range 5 {
		w.run(t, "wait 5s", "topics")
		beat("consumer-heartbeat B g", "a2", "b")
		beat("consumer-heartbeat A g", "a1")
	}
	w.expectTarget(t, "A", "[a1-0]")
}

func TestRegexIsResolvedAgainAfterAFailedAppend(t *testing.T) {
	w := newHarness(Defaults())
	w.run(t, "topics a1=1", "consumer-heartbeat A g join regex=a.*", "consumer-heartbeat A g", "topics a2=1", "wait 11s", "fail consumer-heartbeat A g")
	for range 5 {
		w.run(t, "wait 5s", "consumer-heartbeat A g")
	}
	w.expectTarget(t, "A", "[a1-0 a2-0]")
}

func TestRegexMatchesWholeTopicNames(t *testing.T) {
	for re, want := range map[string]string{`\Qa.b`: "a.b", `a|a.b`: "a a.b axb", `(?i)A`: "a", `a.*?`: "a a.b axb"} {
		w := newHarness(Defaults())
		w.run(t, "topics a=1 a.b=1 axb=1 ba=1")
		if got := strings.Join(matchingTopics(w.image, re, nil), " "); got != want {
			t.Errorf("%s matches %q, want %q", re, got, want)
		}
	}
}

// An idle controller appends a NoOp record twice a second.
func TestNoOpRecordsCauseNoRegexResolution(t *testing.T) {
	w, matches := newHarness(Defaults()), 0
	beatFor := func(d time.Duration) {
		for range d / (5 * time.Second) {
			w.run(t, "wait 5s")
			w.imageOffset++
			noOp := record.AppendMetadata(nil, &record.NoOp{}, 0)
			w.image, _, _ = w.image.Apply(w.imageOffset, 1, 1, [][]byte{noOp})
			p := parseCommand("consumer-heartbeat A g")
			in := w.consumerHeartbeat(&p, "g")
			in.MayDescribe = func(topic string) bool { matches++; return true }
			w.labels = append(w.labels, in.Member)
			w.core.Step(w.now, Ref(len(w.labels)-1), in)
			w.drain(false, 0)
		}
	}
	w.run(t, "topics a1=1", "consumer-heartbeat A g join regex=a.*")
	if beatFor(5 * time.Minute); matches != 0 {
		t.Errorf("%d resolutions without a metadata change", matches)
	}
	if beatFor(6 * time.Minute); matches != 1 {
		t.Errorf("%d resolutions in one refresh interval", matches)
	}
	w.run(t, "topics a2=1") // The coordinator first sees this change followed by a NoOp record.
	beatFor(20 * time.Second)
	w.expectTarget(t, "A", "[a1-0 a2-0]")
}
