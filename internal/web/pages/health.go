package pages

import (
	"context"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/access"
	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/meta"
)

// level is how bad something is. Its name is a class of the style sheet.
type level int

const (
	neutral level = iota
	good
	warning
	critical
)

func (l level) String() string { return [...]string{"neutral", "good", "warning", "critical"}[l] }

// status is a badge.
type status struct {
	Level level
	Text  string
}

// findings is the banner of what is wrong, worst first.
type findings []health.Finding

// Status returns the banner's color and headline.
func (f findings) Status() status {
	isFault := func(f health.Finding) bool { return f.Severity == health.Warning && !f.Margin }
	hurtsClients := func(f health.Finding) bool {
		return f.Name.ConcernsConsumers() || f.Name == health.ClientThrottled
	}
	switch {
	case len(f) > 0 && f[0].Severity == health.Error:
		return status{critical, "Unhealthy"}
	case slices.ContainsFunc(f, isFault):
		return status{warning, "Unhealthy"}
	case slices.ContainsFunc(f, hurtsClients):
		return status{warning, "Clients need attention"}
	case len(f) > 0 && f[0].Severity == health.Warning:
		return status{warning, "Healthy but at risk"}
	case slices.ContainsFunc(f, func(f health.Finding) bool { return f.Name == health.CheckIncomplete }):
		return status{neutral, "Partly checked"}
	}
	return status{good, "Healthy"}
}

// findings returns the node's findings, with the names that the user may see.
func (r *request) findings(ctx context.Context) findings {
	viewer := r.User
	if r.Kafka != nil && r.Kafka.CheckACLs() != nil {
		viewer = new(access.User)
	}
	return r.Health.Findings(ctx, viewer)
}

// ownConsumers returns the findings about the groups of a user who may not describe the cluster.
func (r *request) ownConsumers(ctx context.Context) findings {
	all := r.Health.Findings(ctx, health.Tenant{Viewer: r.User})
	return slices.DeleteFunc(all, func(f health.Finding) bool { return !f.Name.ConcernsConsumers() })
}

// advice is a finding's next step. Its text names the tools, and the whole commands follow it.
type advice struct {
	Text     []textSpan
	Commands []string
}

type textSpan struct {
	Text   string
	IsCode bool
}

// layOutAdvice splits a text in which commands and flags stand in backquotes.
func layOutAdvice(next string) (a advice) {
	// Several commands stay whole in the text, which says when to use each.
	hasOneCommand := strings.Count(next, "`kalda ") == 1
	for i, text := range strings.Split(sentence(next), "`") {
		isCode := i%2 == 1
		words := strings.Fields(text)
		if isCode && len(words) >= 2 && !strings.HasPrefix(text, "-") {
			a.Commands = append(a.Commands, text)
			if words[0] == "kalda" && hasOneCommand {
				text = "kalda " + words[1]
			}
		}
		a.Text = append(a.Text, textSpan{text, isCode})
	}
	return a
}

// partitionState orders the states of a partition from best to worst.
type partitionState int

const (
	inSync partitionState = iota
	reassigning
	underReplicated
	underMinISR
	offline
)

// Status returns the state's badge.
func (s partitionState) Status() status {
	return [...]status{
		{good, "in sync"},
		{neutral, "reassigning"},
		{warning, "under-replicated"},
		{critical, "below min ISR"},
		{critical, "offline"},
	}[s]
}

// partitionStatesOf returns the state of each partition of a topic.
func partitionStatesOf(t *meta.Topic, minISROf func(topic string) int) []partitionState {
	states, minISR := make([]partitionState, len(t.Partitions)), 0
	for i, p := range t.Partitions {
		if minISR == 0 && len(p.ISR) < len(p.Replicas) { // Most topics need not look it up.
			minISR = minISROf(t.Name)
		}
		switch state := health.PartitionState(p, minISR); {
		case state == health.PartitionOffline:
			states[i] = offline
		case state == health.UnderMinISR:
			states[i] = underMinISR
		case state == health.UnderReplicated:
			states[i] = underReplicated
		case p.Reassigning():
			states[i] = reassigning
		}
	}
	return states
}
