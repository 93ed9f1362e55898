package explorer

import "github.com/kalda/kalda/internal/testing/explorer/search"

type (
	// Schedule is a cluster and the steps to perform on it.
	Schedule = search.Schedule
	// Step is one line of a Schedule.
	Step = search.Step
	// Result is the outcome of a run.
	Result = search.Result
	// Violation is a broken guarantee.
	Violation = search.Violation
	// Kind classifies a Violation.
	Kind = search.Kind
)

var (
	step         = search.NewStep
	newViolation = search.NewViolation
)

// language describes the lines of a Kafka schedule.
func language() search.Language {
	l := search.Language{
		Cluster:   "mode combined controllers brokers txn minisr flush lag loss txntimeout epoch segment linger tiered untiered local journal unsynced dirs keys ordinary pace distant batch cold",
		Setup:     map[string]string{"topic": "name replicas policy segment side"},
		Actions:   map[string]string{},
		Numbers:   "combined controllers brokers txn minisr flush epoch count acks repeat rounds seed skip ops bytes back version tiered untiered journal unsynced dirs keys stopped reboot once accept ordinary distant batch",
		Durations: "lag txntimeout segment linger for timeout restart delay local interval cold",
	}
	l.Setup["destination"] = l.Cluster
	for name, a := range actions {
		l.Actions[name] = a.keys + " side"
	}
	return l
}
