package audit

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/obs"
)

func createTopics(r *report, req *kmsg.CreateTopicsRequest, resp *kmsg.CreateTopicsResponse) {
	results := codes[string]{}
	for _, answer := range resp.Topics {
		results.set(answer.Topic, answer.ErrorCode)
	}
	for _, t := range req.Topics {
		partitions, replicas := int(t.NumPartitions), int(t.ReplicationFactor)
		if assigned := t.ReplicaAssignment; len(assigned) > 0 {
			partitions, replicas = len(assigned), len(assigned[0].Replicas)
		}
		details := []string{"partitions=" + countText(partitions), "replicas=" + countText(replicas)}
		for _, c := range t.Configs {
			details = append(details, c.Name+"="+valueText(kmsg.ConfigResourceTypeTopic, c.Name, c.Value))
		}
		r.add(topic(t.Topic), results.of(t.Topic), strings.Join(details, " "))
	}
}

func countText(n int) string {
	if n == -1 {
		return "default"
	}
	return fmt.Sprint(n)
}

// deleteTopics reads the response, which also has the name of a topic that was deleted by its id.
func deleteTopics(r *report, _ *kmsg.DeleteTopicsRequest, resp *kmsg.DeleteTopicsResponse) {
	for _, t := range resp.Topics {
		var details string
		if id := meta.UUID(t.TopicID); id != (meta.UUID{}) {
			details = "id=" + id.String()
		}
		r.add(topic(r.nameOf(nullable.ValueOr(t.Topic, ""), t.TopicID)), t.ErrorCode, details)
	}
}

func createPartitions(r *report, req *kmsg.CreatePartitionsRequest, resp *kmsg.CreatePartitionsResponse) {
	results := codes[string]{}
	for _, answer := range resp.Topics {
		results.set(answer.Topic, answer.ErrorCode)
	}
	for _, t := range req.Topics {
		r.add(topic(t.Topic), results.of(t.Topic), fmt.Sprint("partitions=", t.Count))
	}
}

func deleteRecords(r *report, req *kmsg.DeleteRecordsRequest, resp *kmsg.DeleteRecordsResponse) {
	results := codes[ident.TopicPartition]{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			results.set(ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}, p.ErrorCode)
		}
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			code := results.of(ident.TopicPartition{Topic: t.Topic, Partition: p.Partition})
			r.addPart(topic(t.Topic), code, "%d=%d", p.Partition, p.Offset)
		}
	}
}

func reassign(
	r *report, req *kmsg.AlterPartitionAssignmentsRequest, resp *kmsg.AlterPartitionAssignmentsResponse,
) {
	results := codes[ident.TopicPartition]{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			results.set(ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}, p.ErrorCode)
		}
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			target := "cancel"
			if p.Replicas != nil {
				target = fmt.Sprint(p.Replicas)
			}
			code := cmp.Or(resp.ErrorCode, results.of(ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}))
			r.addPart(topic(t.Topic), code, "%d=%s", p.Partition, target)
		}
	}
}

func moveReplicas(r *report, req *kmsg.AlterReplicaLogDirsRequest, resp *kmsg.AlterReplicaLogDirsResponse) {
	results := codes[ident.TopicPartition]{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			results.set(ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}, p.ErrorCode)
		}
	}
	for _, dir := range req.Dirs {
		for _, t := range dir.Topics {
			for _, p := range t.Partitions {
				code := results.of(ident.TopicPartition{Topic: t.Topic, Partition: p})
				r.addPart(topic(t.Topic), code, "%d=%s", p, obs.Clip(dir.Dir))
			}
		}
	}
}

// electLeaders reads the response, because a request for all partitions names none.
func electLeaders(r *report, req *kmsg.ElectLeadersRequest, resp *kmsg.ElectLeadersResponse) {
	kind := "preferred"
	if req.ElectionType != 0 {
		kind = "unclean"
	}
	if resp.ErrorCode != 0 && len(resp.Topics) == 0 {
		r.add(topic("*"), resp.ErrorCode, kind)
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if kerr.Code(p.ErrorCode) != kerr.ElectionNotNeeded {
				r.addPart(topic(t.Topic), cmp.Or(resp.ErrorCode, p.ErrorCode), "%d=%s", p.Partition, kind)
			}
		}
	}
}
