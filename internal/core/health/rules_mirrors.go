package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/kalda/kalda/internal/format/mirrorlog"
)

// mirrorGroup sums up the mirrors that are in one state.
type mirrorGroup struct {
	first        *Mirror
	topics       examples
	lag, stopped int64
	delay        time.Duration // the longest
}

// checkMirrors reports each bad state of mirrors once, however many topics are in it.
func (e *evaluation) checkMirrors() {
	groups := map[MirrorState]*mirrorGroup{}
	for _, m := range e.Mirrors {
		state := m.State()
		if groups[state] == nil {
			groups[state] = &mirrorGroup{first: m}
		}
		g := groups[state]
		g.topics.add(e.topicName(m.Topic))
		if m.Status != nil {
			delay, _ := m.Delay()
			g.delay = max(g.delay, delay)
			g.lag += m.Status.Lag
			g.stopped += int64(m.Status.Stopped)
		}
	}
	for _, state := range slices.Sorted(maps.Keys(groups)) {
		if f := e.mirrorFinding(state, groups[state]); f != nil {
			e.add(f)
		}
	}
}

func (e *evaluation) mirrorFinding(state MirrorState, g *mirrorGroup) *Finding {
	topics := subject{where: "topic " + g.topics.String()}
	if g.topics.count > 1 {
		topics.where = "topics " + g.topics.String()
	}
	status := e.command("mirror status", "")
	switch state {
	case StateCurrent, StateUnknown: // The latter has a gap.
	case StateFirstCopy:
		return topics.finding(MirrorBehind, Info,
			fmt.Sprintf("the mirror of %s is making its first copy, with %d offsets to go", topics, g.lag),
			status+" shows the progress.")
	case StateBehind:
		return topics.finding(MirrorBehind, Warning,
			fmt.Sprintf("the mirror of %s is %v and %d offsets behind", topics, g.delay.Round(time.Second), g.lag),
			"Raise its --throttle, or divide the topics among several processes. "+status+" shows each topic's lag.")
	case StateFailing:
		return topics.finding(MirrorFailing, Warning,
			fmt.Sprintf("the mirror of %s keeps failing%s", topics, e.toolSays(g.first, g.first.Status.Problem)),
			"Restore its access to both clusters; it retries by itself. If the source is gone for good, run `kalda mirror failover`.")
	case StateNotRunning:
		cause := fmt.Sprintf("no process copies the mirrored %s", topics)
		if g.first.Status != nil {
			cause += fmt.Sprintf("; the last one reported %v ago", g.first.Age.Round(time.Second))
		}
		return topics.finding(MirrorNotRunning, Warning, cause,
			"Start `kalda mirror` again, which resumes. To make the topics writable instead, run `kalda mirror promote`.")
	case StatePromoting:
		return topics.finding(PromotionUnfinished, Warning,
			fmt.Sprintf("the promotion of %s has begun, but not ended", topics),
			"Unless it still runs, repeat the same `kalda mirror promote` or `kalda mirror failover`.")
	case StateRestoring:
		return topics.finding(RestoreUnfinished, Warning,
			fmt.Sprintf("the restore of %s has begun, but not ended", topics),
			"Unless it still runs, repeat the same `kalda restore`, which resumes.")
	case StateStopped:
		example := g.first.Status.Cause
		if g.topics.count > 1 {
			example = "in " + g.first.Topic + ", " + example
		}
		return topics.finding(MirrorStopped, Error,
			fmt.Sprintf("the mirror of %s has stopped %d of its partitions%s", topics, g.stopped, e.toolSays(g.first, example)),
			status+" gives each cause, and the runbook its remedy.")
	case StateOmitted:
		example := g.first.Status.Problem
		if g.topics.count > 1 {
			example = "for " + g.first.Topic + ", " + example
		}
		return topics.finding(MirrorStopped, Error,
			fmt.Sprintf("the mirror of %s runs, but copies nothing%s", topics, e.toolSays(g.first, example)),
			status+" gives each cause, and the runbook its remedy.")
	}
	return nil
}

// toolSays returns a text of a mirror's status, to end a clause with. It can quote the source's errors, so
// it may name other topics, or hold a terminal's control characters.
func (e *evaluation) toolSays(m *Mirror, text string) string {
	mayRead := e.viewer == nil || e.viewer.SeesTopic(m.Topic) && e.viewer.SeesTopic(mirrorlog.Topic)
	if !mayRead {
		return ""
	}
	words := strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) })
	return fmt.Sprintf(": %.800s", strings.Join(words, " "))
}
