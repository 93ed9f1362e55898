package canstop

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/format/ident"
)

const (
	maxNamed = 10 // topics in one line of a verdict's text
	maxLines = 20 // obstacles in that text, and notes
)

// Reason is a statement about the cluster, or about some partitions. Its Text never names a topic.
type Reason struct {
	Text       string
	Partitions []ident.TopicPartition
}

// Verdict says whether a node can stop.
type Verdict struct {
	Node      int64
	Obstacles []Reason
	Notes     []Reason // what has no redundancy by design
	// Final says that waiting will not help, because the node's id or the user's rights are wrong.
	Final bool
	// Restart is no obstacle by itself, because the stop may be for good, or part of the repair. See ForRestart.
	Restart Restart
	// Remarks name input that had no effect, and checks that were not made. They do not change the answer.
	Remarks []string
}

// Restart is what a node says of its own files.
type Restart int

// The answers of a node.
const (
	RestartUnknown Restart = iota // The node is down, or does not say.
	RestartWorks
	RestartFails
)

// The cause of a failing restart quotes settings, which the reader may have no right to see.
const (
	restartFailsText   = "it would not work after a restart; `kalda doctor` says why"
	restartUnknownText = "it does not report whether it would start again; run `kalda doctor FILE` on its machine"
)

// ForRestart returns the verdict for a node that must start again. A node that does not say so may still
// stop, unless needsProof is set: it may be Apache's, or have to be restarted because it hangs.
func (v Verdict) ForRestart(needsProof bool) Verdict {
	switch {
	case v.Restart == RestartFails:
		v.Obstacles, v.Final = slices.Concat(v.Obstacles, []Reason{{Text: restartFailsText}}), true
	case v.Restart == RestartUnknown && needsProof:
		v.Obstacles = slices.Concat(v.Obstacles, []Reason{{Text: "cannot tell: " + restartUnknownText}})
	case v.Restart == RestartUnknown:
		v.Remarks = slices.Concat(v.Remarks, []string{restartUnknownText})
	}
	return v
}

// Unknown returns the verdict for a cluster that could not be observed.
func Unknown(node int64, why string, final bool) Verdict {
	return Verdict{Node: node, Obstacles: []Reason{{Text: "cannot tell: " + why}}, Final: final}
}

// CanStop reports whether the answer is yes.
func (v Verdict) CanStop() bool { return len(v.Obstacles) == 0 }

// Text returns the answer and its reasons, one to a line. It names only the topics that the reader sees.
func (v Verdict) Text(sees func(topic string) bool) string {
	answer := "can stop"
	if !v.CanStop() {
		answer = "must not stop now"
	}
	lines := []string{fmt.Sprintf("Node %d %s.", v.Node, answer)}
	list := func(prefix string, reasons []Reason) {
		for _, r := range reasons[:min(len(reasons), maxLines)] {
			lines = append(lines, prefix+r.Text+describePartitions(r.Partitions, sees))
		}
		if len(reasons) > maxLines {
			lines = append(lines, fmt.Sprintf("%s%d more", prefix, len(reasons)-maxLines))
		}
	}
	list("- ", v.Obstacles)
	list("- no redundancy by design: ", v.Notes)
	isListed := slices.ContainsFunc(v.Obstacles, func(r Reason) bool { return r.Text == restartFailsText })
	if v.Restart == RestartFails && !isListed {
		lines = append(lines, "- warning: "+restartFailsText)
	}
	return strings.Join(lines, "\n")
}

// describePartitions counts sorted partitions, and names their first topics.
func describePartitions(partitions []ident.TopicPartition, sees func(string) bool) string {
	if len(partitions) == 0 {
		return ""
	}
	count := fmt.Sprint(len(partitions), " partitions")
	if len(partitions) == 1 {
		count = "1 partition"
	}
	var topics []string
	for _, p := range partitions {
		topics = append(topics, p.Topic)
	}
	topics = slices.Compact(topics)
	total := len(topics)
	topics = slices.DeleteFunc(topics, func(topic string) bool { return !sees(topic) })
	topics = topics[:min(len(topics), maxNamed)]
	switch len(topics) {
	case 0:
		return fmt.Sprintf(" (%s)", count)
	case total:
		return fmt.Sprintf(" (%s of %s)", count, strings.Join(topics, ", "))
	}
	return fmt.Sprintf(" (%s of %s and %d more)", count, strings.Join(topics, ", "), total-len(topics))
}

// groupByText returns one Reason for the partitions that have the same text, in a fixed order.
func groupByText(texts map[ident.TopicPartition]string) (reasons []Reason) {
	groups := map[string][]ident.TopicPartition{}
	for id, text := range texts {
		groups[text] = append(groups[text], id)
	}
	for text, ids := range groups {
		slices.SortFunc(ids, ident.TopicPartition.Compare)
		reasons = append(reasons, Reason{text, ids})
	}
	slices.SortFunc(reasons, func(a, b Reason) int { return cmp.Compare(a.Text, b.Text) })
	return reasons
}
