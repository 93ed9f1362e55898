package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kalda/kalda/test/launch"
)

// Report describes a cluster that makes no progress, by each node's view of the partitions.
func (c *Cluster) Report() string {
	var b strings.Builder
	for _, n := range c.Nodes {
		fmt.Fprintf(&b, "node %d (%s):\n", n.ID, n.Kind)
		reportPartitions(n, &b)
	}
	return b.String()
}

func reportPartitions(n *launch.Kafka, b *strings.Builder) {
	view, err := n.Metadata()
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
				name, p.Leader, p.LeaderEpoch, p.ISR, p.Replicas, lastBatch(n, name)))
		}
	}
	slices.Sort(lines)
	b.WriteString(strings.Join(lines, ""))
}

// lastBatch returns the base offset of the last batch in the node's replica, or why there is none.
func lastBatch(n *launch.Kafka, partition string) string {
	replica, err := readReplica(n, partition)
	if err != nil || len(replica) == 0 {
		return fmt.Sprint(cmp.Or[any](err, "none"))
	}
	return fmt.Sprint(slices.Max(slices.Collect(maps.Keys(replica))))
}
