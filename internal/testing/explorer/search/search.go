package search

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// Kind says which promise is broken. Shrink keeps it.
type Kind string

// Violation is a broken promise.
type Violation struct {
	Kind   Kind
	Detail string
}

// NewViolation formats the detail of a violation.
func NewViolation(kind Kind, format string, args ...any) *Violation {
	return &Violation{kind, fmt.Sprintf(format, args...)}
}

func (v *Violation) String() string { return string(v.Kind) + ": " + v.Detail }

// Result is the outcome of one run.
type Result struct {
	Violation *Violation     // the first one, or nil
	Reached   map[string]int // how often each recovery path and check was reached
}

// Runner executes a schedule, usually in a process of its own, and returns its result and its log.
type Runner func(Schedule) (Result, string)

// Failure is a schedule that has shown a violation.
type Failure struct {
	Seed      uint64
	Schedule  Schedule
	Violation *Violation
	Log       string
}

// Search says which seeds to run. It ends when it has run its Seeds or, without those, when the time is up.
// It also ends when it has MaxFailures.
type Search struct {
	Generate    func(seed uint64) Schedule
	Run         Runner
	Paths       []string // the Summary lists these even if no run reaches them
	FirstSeed   uint64
	Seeds       uint64 // how many, from FirstSeed on. Extra seeds do not count
	Duration    time.Duration
	Workers     int
	MaxFailures int
	Kinds       []Kind        // if there are any, a violation of another kind is only counted
	OnFailure   func(Failure) // called one at a time
	// ExtraSeed, if set, may name a seed from another range that is to run next.
	ExtraSeed func(after uint64) (uint64, bool)
}

// Summary is what a search has covered.
type Summary struct {
	Runs     int
	Failures []Failure
	Reached  map[string]int // the number of runs that reached each recovery path and check
}

// Explore runs the search. Unless it has fewer Seeds, every worker runs at least one.
func (s Search) Explore() Summary {
	summary := Summary{Reached: map[string]int{}}
	for _, path := range s.Paths {
		summary.Reached[path] = 0
	}
	var mu sync.Mutex
	var workers sync.WaitGroup
	count := uint64(s.Workers)
	if s.Seeds > 0 {
		count = min(count, s.Seeds)
	}
	deadline, next := time.Now().Add(s.Duration), s.FirstSeed+count
	for worker := range count {
		workers.Go(func() {
			for seed, more := s.FirstSeed+worker, true; more; {
				schedule := s.Generate(seed)
				result, log := s.Run(schedule)
				mu.Lock()
				summary.Runs++
				for path := range result.Reached {
					summary.Reached[path]++
				}
				switch v := result.Violation; {
				case v == nil:
				case len(s.Kinds) > 0 && !slices.Contains(s.Kinds, v.Kind):
					summary.Reached["other violation: "+string(v.Kind)]++
				default:
					summary.Failures = append(summary.Failures, Failure{seed, schedule, result.Violation, log})
					s.OnFailure(summary.Failures[len(summary.Failures)-1])
				}
				extra := false
				if s.ExtraSeed != nil {
					seed, extra = s.ExtraSeed(seed)
				}
				if !extra {
					seed, next = next, next+1
				}
				more = time.Now().Before(deadline)
				if s.Seeds > 0 {
					more = extra || seed-s.FirstSeed < s.Seeds
				}
				more = more && len(summary.Failures) < s.MaxFailures
				mu.Unlock()
			}
		})
	}
	workers.Wait()
	return summary
}

// shrinkAttempts is how often a shorter schedule runs before it counts as passing.
const shrinkAttempts = 2

// Shrink removes steps, first in large groups and then singly, as long as the same kind of violation repeats
// and the time is not up.
func Shrink(run Runner, f Failure, limit time.Duration) Failure {
	deadline := time.Now().Add(limit)
	stillFails := func(candidate Schedule) bool {
		for range shrinkAttempts {
			if result, log := run(candidate); result.Violation != nil && result.Violation.Kind == f.Violation.Kind {
				f.Schedule, f.Violation, f.Log = candidate, result.Violation, log
				return true
			}
		}
		return false
	}
	for size := max(len(f.Schedule.Steps)/2, 1); size > 0; size /= 2 {
		for end := len(f.Schedule.Steps); end > 0 && time.Now().Before(deadline); end -= size {
			candidate := f.Schedule
			candidate.Steps = slices.Delete(slices.Clone(candidate.Steps), max(end-size, 0), end)
			stillFails(candidate)
		}
	}
	return f
}
