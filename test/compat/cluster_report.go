package main

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	reportedLines     = 20
	reportedLineBytes = 300
)

// report describes a cluster that makes no progress: each node's view of the partitions, and the end of every
// log. The files are removed with the run, so this is all that remains of a failure in CI.
func (c *cluster) report() string {
	var b strings.Builder
	for _, n := range c.nodes {
		fmt.Fprintf(&b, "node %d (%s):\n", n.id, n.kind)
		n.reportPartitions(&b)
	}
	for _, pattern := range []string{"*.log", "*/*.log"} {
		files, _ := filepath.Glob(filepath.Join(c.dir, pattern)) // The patterns are valid.
		for _, file := range files {
			fmt.Fprintf(&b, "end of %s:\n%s\n", strings.TrimPrefix(file, c.dir+"/"), logTail(file))
		}
	}
	return b.String()
}

func (n *node) reportPartitions(b *strings.Builder) {
	view, err := n.metadata()
	if err != nil {
		fmt.Fprintf(b, "    %v\n", err)
		return
	}
	fmt.Fprintf(b, "    %d brokers, controller %d\n", len(view.Brokers), view.ControllerID)
	var lines []string
	for _, t := range view.Topics {
		for _, p := range t.Partitions {
			name := fmt.Sprint(*t.Topic, "-", p.Partition)
			lines = append(lines, fmt.Sprintf("    %s: leader %d in epoch %d, ISR %v of %v, last batch here: %s\n",
				name, p.Leader, p.LeaderEpoch, p.ISR, p.Replicas, n.lastBatch(name)))
		}
	}
	slices.Sort(lines)
	b.WriteString(strings.Join(lines, ""))
}

// lastBatch returns the base offset of the last batch in the node's replica, or why there is none.
func (n *node) lastBatch(partition string) string {
	replica, err := n.readReplica(partition)
	if err != nil || len(replica) == 0 {
		return fmt.Sprint(cmp.Or[any](err, "none"))
	}
	return fmt.Sprint(slices.Max(slices.Collect(maps.Keys(replica))))
}

// logTail returns the last lines of a log, indented, without the frames of Java's stack traces.
func logTail(file string) string {
	text, err := os.ReadFile(file)
	if err != nil {
		return err.Error()
	}
	var lines []string
	for line := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n") {
		if !strings.HasPrefix(line, "\tat ") {
			lines = append(lines, line[:min(len(line), reportedLineBytes)])
		}
	}
	return "    " + strings.Join(lines[max(0, len(lines)-reportedLines):], "\n    ")
}
