package search

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	duration  = flag.Duration("explore.time", 0, "how long to search; 0: one seed for each worker")
	firstSeed = flag.Uint64("explore.seed", 1, "the first seed of TestExplore; 0: a fresh one")
	seeds     = flag.Uint64("explore.seeds", 0, "how many seeds to run; 0: as many as -explore.time allows")
	workers   = flag.Int("explore.workers", runtime.GOMAXPROCS(0), "how many schedules run at once")
	failures  = flag.Int("explore.failures", 1, "the number of failures that ends a search")
	shrinking = flag.Duration("explore.shrink", 2*time.Minute, "how long to shrink each failure")
	output    = flag.String("explore.out", "", "the folder for failures; default: a temporary one")
	kinds     = flag.String("explore.kinds", "", "the violations to look for, separated by ;. Default: all")
	schedules = flag.String("explore.schedule", "", "the files that TestSchedules runs; default: testdata")
)

// Explorer is one system under test. Its package must have the tests TestSchedules and TestExplore, which
// call RunSchedules and Explore.
type Explorer struct {
	Package  string // as go test names it, for the command that repeats a failure
	Tags     string // the build flags of that command, if -tags=long is not enough
	Language Language
	Generate func(seed uint64) Schedule
	// Run executes a schedule, and fails the test at the first violation. Because that may end the test's
	// goroutine, the result goes to a function.
	Run   func(t *testing.T, s Schedule, done func(Result))
	Paths []string // the recovery paths and checks that a search should reach
	// ExtraSeed may be nil. See Search.
	ExtraSeed func(after uint64) (uint64, bool)
}

const runFailed Kind = "run panicked or hung"

// resultPrefix marks the line on which a child process prints its Result.
const resultPrefix = "explorer result: "

// RunSchedules runs the files of -explore.schedule, or else those that match the pattern.
func (e Explorer) RunSchedules(t *testing.T, pattern string) {
	pattern = cmp.Or(*schedules, pattern)
	paths, err := filepath.Glob(pattern)
	if len(paths) == 0 {
		t.Fatalf("no file matches %s: %v", pattern, err)
	}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			s, err := e.Language.Parse(string(text))
			if err != nil {
				t.Fatal(err)
			}
			e.Run(t, s, func(result Result) {
				encoded, _ := json.Marshal(result)
				t.Logf("%s%s", resultPrefix, encoded)
			})
		})
	}
}

// inChildProcess returns a Runner that survives a panic or a hang of the nodes. One thread makes a run
// cheaper and more repeatable.
func inChildProcess(t *testing.T) Runner {
	crashLine := regexp.MustCompile(`(?m)^(panic: .*|fatal error: .*|\s+\w+\.go:\d+: .*)$`)
	return func(s Schedule) (result Result, log string) {
		dir := t.TempDir()
		defer func() { _ = os.RemoveAll(dir) }() // A search makes thousands.
		path := filepath.Join(dir, "schedule.txt")
		if err := os.WriteFile(path, []byte(s.String()), 0o600); err != nil {
			t.Error(err)
		}
		child := exec.CommandContext(t.Context(), os.Args[0],
			"-test.run=TestSchedules", "-test.v", "-test.timeout=3m", "-explore.schedule="+path)
		// A run is short. Stacks that the collector has shrunk would only have to grow again.
		child.Env = append(os.Environ(), "GOMAXPROCS=1", "GOGC=400", "GODEBUG=gcshrinkstackoff=1", "TMPDIR="+dir)
		out, err := child.CombinedOutput()
		if _, line, ok := strings.Cut(string(out), resultPrefix); ok {
			_ = json.NewDecoder(strings.NewReader(line)).Decode(&result)
		}
		if err != nil && result.Violation == nil {
			result.Violation = &Violation{runFailed, fmt.Sprintf("%v: %.200s", err, crashLine.Find(out))}
		}
		return result, string(out)
	}
}

// Explore runs generated schedules.
func (e Explorer) Explore(t *testing.T) {
	search := Search{
		Generate: e.Generate, Run: inChildProcess(t), Paths: e.Paths, ExtraSeed: e.ExtraSeed,
		FirstSeed: *firstSeed, Seeds: *seeds, Duration: *duration, Workers: *workers, MaxFailures: *failures,
	}
	for kind := range strings.FieldsFuncSeq(*kinds, func(r rune) bool { return r == ';' }) {
		search.Kinds = append(search.Kinds, Kind(kind))
	}
	if search.FirstSeed == 0 {
		search.FirstSeed = uint64(time.Now().UnixMilli()) * 1000
	}
	began := time.Now()
	search.OnFailure = func(f Failure) {
		t.Errorf("seed %d, after %v: %s\n%s",
			f.Seed, time.Since(began).Round(time.Second), f.Violation, e.save(t, f, ""))
	}
	summary := search.Explore()
	t.Logf("%d schedules from seed %d in %v; the runs that reached each path:",
		summary.Runs, search.FirstSeed, time.Since(began).Round(time.Second))
	for _, path := range slices.Sorted(maps.Keys(summary.Reached)) {
		t.Logf("%8d  %s", summary.Reached[path], path)
	}
	for _, f := range summary.Failures {
		if *shrinking > 0 {
			f = Shrink(search.Run, f, *shrinking)
			t.Logf("seed %d, shrunk: %s\n%s\n%s", f.Seed, f.Violation, f.Schedule, e.save(t, f, "-shrunk"))
		}
	}
}

// text returns the schedule, after a comment with its violation.
func (f Failure) text() []byte {
	return fmt.Appendf(nil, "# %s\n%s", strings.ReplaceAll(f.Violation.String(), "\n", "\n# "), f.Schedule)
}

// save writes a failure's schedule and log, and returns the command that repeats it.
func (e Explorer) save(t *testing.T, f Failure, suffix string) string {
	if *output == "" {
		*output = filepath.Join(os.TempDir(), fmt.Sprint("explorer-", os.Getpid()))
	}
	path := filepath.Join(*output, fmt.Sprint(f.Seed, suffix))
	for _, err := range []error{
		os.MkdirAll(*output, 0o755),
		os.WriteFile(path+".txt", f.text(), 0o644),
		os.WriteFile(path+".log", []byte(f.Log), 0o644),
	} {
		if err != nil {
			t.Error(err)
		}
	}
	return fmt.Sprintf("go test %s %s -run TestSchedules -cpu 1 -explore.schedule=%s.txt",
		cmp.Or(e.Tags, "-tags=long"), e.Package, path)
}

// CheckGenerator checks that seeds give repeatable schedules, which parse and together use every action.
func (e Explorer) CheckGenerator(t *testing.T) {
	used := map[string]bool{}
	for seed := range uint64(300) {
		text := e.Generate(seed).String()
		parsed, err := e.Language.Parse(text)
		if err != nil || parsed.String() != text || e.Generate(seed).String() != text {
			t.Fatalf("seed %d: %v\n%s", seed, err, text)
		}
		for _, s := range parsed.Steps {
			used[s[0]] = true
		}
	}
	for name := range e.Language.Actions {
		if !used[name] {
			t.Errorf("no schedule has the action %s", name)
		}
	}
}
