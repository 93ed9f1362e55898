package groups

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestInternalTopics_ExcludeSourceTopicsAndForeignNames(t *testing.T) {
	var v streamsView
	v.Group = "app"
	v.Topology = &kmsg.StreamsGroupDescribeResponseGroupTopology{
		Subtopologies: []kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology{
			{SourceTopics: []string{"app-table-changelog"}, RepartitionSinkTopics: []string{"app-sink-repartition"}},
			{
				RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "app-r-repartition"}},
				StateChangelogTopics: []kmsg.TopicInfo{
					{Topic: "app-table-changelog"}, {Topic: "app2-s-changelog"}, {Topic: "app-orders"},
				},
			},
		},
	}
	own, others := v.internalTopics()
	if !slices.Equal(own, []string{"app-r-repartition"}) ||
		!slices.Equal(others, []string{"app-orders", "app2-s-changelog"}) {
		t.Errorf("own %q, others %q", own, others)
	}
}

func TestWriteTopology(t *testing.T) {
	type node = kmsg.TopologyDescriptionNode
	var out strings.Builder
	writeTopology(&out, &kmsg.StreamsGroupDescribeResponseGroupTopologyDescription{
		Subtopologies: []kmsg.TopologyDescriptionSubtopology{{SubtopologyID: "0", Nodes: []node{
			{Name: "read", NodeType: 1, SourceTopics: []string{"b", "a"}, Successors: []string{"write", "count"}},
			{Name: "count", NodeType: 2, Stores: []string{"counts"}, Successors: []string{"write"}},
			{Name: "write", NodeType: 3, SinkTopic: new("out")},
		}}},
		GlobalStores: []kmsg.TopologyDescriptionGlobalStore{{
			Source:    node{Name: "g", NodeType: 1, SourceTopics: []string{"c"}, Successors: []string{"load"}},
			Processor: node{Name: "load", NodeType: 2, Stores: []string{"table"}},
		}},
	})
	const want = `Topologies:
   Sub-topology: 0
    Source: read (topics: [a, b])
      --> count, write
    Processor: count (stores: [counts])
      --> write
      <-- read
    Sink: write (topic: out)
      <-- count, read

   Sub-topology: 1 for global store (will not generate tasks)
    Source: g (topics: [c])
      --> load
    Processor: load (stores: [table])
      --> none
      <-- g


`
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Error(diff)
	}
}
