package txn

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/format/record"
)

func compareTopicName(t record.TxnTopic, name string) int { return strings.Compare(t.Topic, name) }

// sortedPartitions returns the topics and their partitions sorted, and without duplicates.
func sortedPartitions(topics []record.TxnTopic) []record.TxnTopic {
	return unionOfPartitions(nil, topics)
}

// unionOfPartitions returns the sorted partitions of both lists. a must be sorted, and is not changed.
func unionOfPartitions(a, b []record.TxnTopic) []record.TxnTopic {
	out := slices.Clone(a)
	for _, t := range b {
		i, found := slices.BinarySearchFunc(out, t.Topic, compareTopicName)
		if !found {
			out = slices.Insert(out, i, record.TxnTopic{Topic: t.Topic})
		}
		all := slices.Concat(out[i].Partitions, t.Partitions)
		slices.Sort(all)
		out[i].Partitions = slices.Compact(all)
	}
	return out
}

// missingPartitions returns the partitions of topics that are not in sorted.
func missingPartitions(topics, sorted []record.TxnTopic) (missing []record.TxnTopic) {
	for _, t := range topics {
		var have []int32
		if i, found := slices.BinarySearchFunc(sorted, t.Topic, compareTopicName); found {
			have = sorted[i].Partitions
		}
		absent := record.TxnTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			if _, found := slices.BinarySearchFunc(have, p, cmp.Compare[int32]); !found {
				absent.Partitions = append(absent.Partitions, p)
			}
		}
		if len(absent.Partitions) > 0 {
			missing = append(missing, absent)
		}
	}
	return missing
}
