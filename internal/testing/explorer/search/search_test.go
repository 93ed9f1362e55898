package search

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestShrinkKeepsOnlyTheStepsThatMatter(t *testing.T) {
	needed := []string{"kill node=98", "start node=99"}
	s := Schedule{Cluster: Step{"cluster"}, Steps: slices.Repeat([]Step{{"heal"}}, 40)}
	s.Steps = slices.Insert(append(s.Steps, NewStep("%s", needed[1])), 3, NewStep("%s", needed[0]))
	runner := func(s Schedule) (Result, string) {
		switch text := s.String(); {
		case !strings.Contains(text, needed[0]):
			return Result{}, ""
		case !strings.Contains(text, needed[1]):
			return Result{Violation: &Violation{Kind: "no recovery"}}, ""
		}
		return Result{Violation: &Violation{Kind: "record lost"}}, ""
	}
	f := Shrink(runner, Failure{Schedule: s, Violation: &Violation{Kind: "record lost"}}, time.Hour)
	if len(f.Schedule.Steps) != 2 || !strings.HasSuffix(f.Schedule.String(), strings.Join(needed, "\n")+"\n") {
		t.Errorf("shrunk to:\n%s", f.Schedule)
	}
}

func TestViolationOfSeveralLinesIsSavedAsAComment(t *testing.T) {
	f := Failure{Schedule: Schedule{Cluster: Step{"cluster"}}, Violation: NewViolation("stall", "one\ntwo")}
	if got, want := string(f.text()), "# stall: one\n# two\ncluster\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestASearchForOneKindContinuesPastOthers(t *testing.T) {
	kinds := []Kind{runFailed, "wanted"}
	summary := Search{
		Generate: func(uint64) Schedule { return Schedule{} },
		Run: func(Schedule) (Result, string) {
			v := &Violation{Kind: kinds[0]}
			kinds = kinds[1:]
			return Result{Violation: v}, ""
		},
		Kinds: []Kind{"wanted"}, Duration: time.Hour, Workers: 1, MaxFailures: 1, OnFailure: func(Failure) {},
	}.Explore()
	if summary.Failures[0].Seed != 1 || summary.Reached["other violation: "+string(runFailed)] != 1 {
		t.Errorf("got %+v", summary)
	}
}

func TestExtraSeedsDisplaceNoOthers(t *testing.T) {
	var seeds []uint64
	Search{
		Generate:  func(uint64) Schedule { return Schedule{} },
		Run:       func(Schedule) (Result, string) { return Result{Violation: &Violation{}}, "" },
		OnFailure: func(f Failure) { seeds = append(seeds, f.Seed) },
		ExtraSeed: func(after uint64) (uint64, bool) { return 100, after == 2 },
		FirstSeed: 1, Workers: 1, MaxFailures: 4, Duration: time.Hour,
	}.Explore()
	if want := []uint64{1, 2, 100, 3}; !slices.Equal(seeds, want) {
		t.Errorf("ran %v, want %v", seeds, want)
	}
}

func TestANumberOfSeedsGivesTheSameRunsWithAnyWorkers(t *testing.T) {
	for _, workers := range []int{1, 2, 8} {
		var seeds []uint64
		Search{
			Generate:  func(uint64) Schedule { return Schedule{} },
			Run:       func(Schedule) (Result, string) { return Result{Violation: &Violation{}}, "" },
			OnFailure: func(f Failure) { seeds = append(seeds, f.Seed) },
			ExtraSeed: func(after uint64) (uint64, bool) { return 100, after == 7 },
			FirstSeed: 5, Seeds: 3, Workers: workers, MaxFailures: 100,
		}.Explore()
		slices.Sort(seeds)
		if want := []uint64{5, 6, 7, 100}; !slices.Equal(seeds, want) {
			t.Errorf("%d workers ran %v, want %v", workers, seeds, want)
		}
	}
}
