package desired

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/core/rights"
)

// Export returns the state that describes the topics and users whose names have a prefix, sorted by name. Its
// plan for the same cluster is empty. The notes name what the state cannot say.
func Export(cluster *Cluster, prefix string) (state *State, notes []string) {
	state = &State{}
	for _, name := range slices.Sorted(maps.Keys(cluster.Topics)) {
		if strings.HasPrefix(name, prefix) && !IsInternal(name) {
			topic, topicNotes := exportTopic(name, cluster.Topics[name])
			state.Topics, notes = append(state.Topics, topic), append(notes, topicNotes...)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(cluster.Users)) {
		if live := cluster.Users[name]; strings.HasPrefix(name, prefix) && live.exists() {
			state.Users = append(state.Users, User{
				Name: name, External: len(live.Mechanisms) == 0, Mechanisms: live.Mechanisms,
				Rights: rights.FromACLs(live.ACLs), Quotas: live.Quotas,
			})
		}
	}
	return state, notes
}

func exportTopic(name string, live *LiveTopic) (topic Topic, notes []string) {
	topic = Topic{Name: name, Partitions: int32(len(live.Partitions)), Config: map[string]string{}}
	fewest := live.fewestReplicas()
	if slices.ContainsFunc(live.Partitions, func(p Partition) bool { return len(p.Replicas) != fewest }) {
		notes = append(notes, fmt.Sprintf("the replicas of %s are left out, because its partitions differ in them", name))
	} else if len(live.Partitions) > 0 {
		topic.ReplicationFactor = int16(fewest)
	}
	for _, key := range slices.Sorted(maps.Keys(live.Settings)) {
		switch setting := live.Settings[key]; {
		case !setting.IsOwn || IsKept(key):
		case setting.IsSecret:
			notes = append(notes, fmt.Sprintf("%s of %s is left out, because the broker does not show its value", key, name))
		default:
			topic.Config[key] = setting.Value
		}
	}
	return topic, notes
}
