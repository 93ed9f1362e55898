package main

import (
	"fmt"
	"sync"
	"time"

	"github.com/kalda/kalda/test/launch"
)

// outcome says how a suite has ended.
type outcome string

const (
	passed     outcome = "passed"
	failed     outcome = "failed"
	skipped    outcome = "skipped"    // -skip names it
	unfinished outcome = "unfinished" // it lacks something that it needs, or the run was interrupted
)

// result is one row of the table. Its fields are exported for the file of a progress.
type result struct {
	Name            string
	Outcome         outcome
	Reason          string // why the suite has not passed
	Checks          int    // the tests and checks that passed
	Took, CPU       time.Duration
	Excerpt         string // of the output of the suite's last failure
	EarlierFailures int    // how often the suite had failed on the same source before
}

// plan is what one call of the runner is to do.
type plan struct {
	chosen   []spec
	skipped  []spec    // these get a row in the table if they are chosen, but do not run
	jobs     int       // how many suites run at once
	progress *progress // the results of earlier calls; nil if none are kept
}

// run starts the suites in order, and returns a result for each. An exclusive suite counts for all jobs.
func (p plan) run(env *launch.Env) []result {
	results := make([]result, len(p.chosen))
	slots := make(chan struct{}, p.jobs)
	var running sync.WaitGroup
	for i, s := range p.chosen {
		earlier, isSkipped := p.progress.resultOf(s.name), hasSuite(p.skipped, s.name)
		if earlier.Outcome == passed || (earlier.Outcome == failed && isSkipped) {
			results[i] = earlier
			continue
		}
		if isSkipped {
			results[i] = result{Name: s.name, Outcome: skipped, Reason: "-skip names it"}
			continue
		}
		need := 1
		if s.exclusive {
			need = p.jobs
		}
		for range need {
			slots <- struct{}{}
		}
		running.Go(func() {
			results[i] = p.runAndSave(env, s)
			if results[i].Outcome == unfinished && earlier.Outcome == failed {
				results[i] = earlier
			}
			for range need {
				<-slots
			}
		})
	}
	running.Wait()
	return results
}

func (p plan) runAndSave(env *launch.Env, s spec) result {
	if env.Ctx.Err() != nil {
		return result{Name: s.name, Outcome: unfinished, Reason: "interrupted"}
	}
	if p.progress == nil {
		return runSuite(env, s)
	}
	if err := p.progress.checkSource(); err != nil {
		return result{Name: s.name, Outcome: unfinished, Reason: err.Error()}
	}
	r := runSuite(env, s)
	if r.Outcome == unfinished {
		return r
	}
	r, err := p.progress.save(r)
	if err != nil {
		fmt.Printf("--- %s: its result is not saved: %v\n", s.name, err)
		if r.Outcome == passed {
			r.Outcome, r.Reason = unfinished, err.Error()
		}
	}
	return r
}
