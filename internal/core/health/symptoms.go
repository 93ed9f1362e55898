package health

import (
	"fmt"
	"slices"
)

// Symptoms returns what the findings explain, as findings of their own. They serve a script that asks whether
// any partition is offline, whatever the cause. topics are those from which the findings were made.
//
// Several causes can share a partition, so the offline and the under-replicated ones are counted afresh.
func Symptoms(findings []Finding, topics []Topic) []Finding {
	symptoms := partitionTotals(topics)
	for _, f := range findings {
		for _, s := range f.Explained {
			isCounted := s.Name == PartitionOffline || s.Name == UnderReplicated
			if !isCounted && !isListed(symptoms, s) {
				symptoms = append(symptoms, s)
			}
		}
	}
	return slices.DeleteFunc(symptoms, func(s Finding) bool { return isListed(findings, s) })
}

func isListed(list []Finding, f Finding) bool {
	isSame := func(other Finding) bool { return other.Name == f.Name && other.Where == f.Where }
	return slices.ContainsFunc(list, isSame)
}

// partitionTotals words its findings as release 0.3.0 did, which had no names for scripts to match.
func partitionTotals(topics []Topic) (totals []Finding) {
	var offline, underReplicated examples
	for _, t := range usersFirst(topics) {
		for i, p := range t.Partitions {
			id := PartitionID{t.Name, int32(i)}
			if state := PartitionState(p, t.MinISR); state == PartitionOffline {
				offline.add(id.String())
			} else if state != "" {
				underReplicated.add(id.String())
			}
		}
	}
	add := func(name Name, severity Severity, list *examples, state string) {
		if list.count > 0 {
			totals = append(totals, *subject{where: list.String()}.finding(name, severity,
				fmt.Sprintf("%d partitions %s", list.count, state), "The other findings give the causes."))
		}
	}
	add(PartitionOffline, Error, &offline, "have no leader")
	add(UnderReplicated, Warning, &underReplicated, "are under-replicated")
	return totals
}
