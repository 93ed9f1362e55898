// Command runner runs the named suites, each as a command of its own, and prints a table of the results.
// test/run builds and starts it, and test/README.md is its manual.
package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// The runner's own flags. Those of package suite are passed on to the tests.
var (
	short   = flag.Bool("short", false, "run the short form of each suite and group")
	jobs    = flag.Int("jobs", 1, "how many suites run at once")
	skip    = flag.String("skip", "", "leave out these suites or groups, separated by commas")
	within  = flag.Duration("within", 0, "after this `time`, start no more suites; other ones come first each day")
	verbose = flag.Bool("v", false, "show all output, not only that of failed suites")
	list    = flag.Bool("list", false, "list the suites and groups")
	jars    = flag.String("jars", "", "fetch the jars of test/launch/jars/`NAME`.xml and print their folder")
)

func main() {
	flag.Usage = func() {
		fmt.Fprintln(os.Stderr, "usage: test/run [FLAGS] NAME...")
		flag.PrintDefaults()
	}
	var names []string
	for flag.Parse(); flag.NArg() > 0; _ = flag.CommandLine.Parse(flag.Args()[1:]) { // Flags may follow names.
		names = append(names, flag.Arg(0))
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, names)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "test/run:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, names []string) error {
	if *list {
		return printList(os.Stdout)
	}
	root, err := launch.Root()
	if err != nil {
		return err
	}
	env := &launch.Env{Ctx: ctx, Root: root}
	if *jars != "" {
		dir, err := env.Jars(*jars)
		if err == nil {
			fmt.Println(dir)
		}
		return err
	}
	chosen, err := choose(names, *short)
	if err != nil {
		return err
	}
	chosen, err = leaveOut(chosen, *skip)
	if err != nil {
		return err
	}
	if *jobs < 1 {
		return errors.New("-jobs must be at least 1")
	}
	if *within > 0 {
		chosen = rotate(chosen, *jobs, time.Now())
	}
	if *suite.Kalda == "" && slices.ContainsFunc(chosen, func(s spec) bool { return s.pkg != "" }) {
		// A private copy, so that a build during the run does not change what is tested.
		dir, err := os.MkdirTemp("", "kalda-run-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		if err := errors.Join(flag.Set("kalda", dir+"/kalda"), env.Build(dir+"/kalda")); err != nil {
			return err
		}
	}
	for _, path := range []*string{suite.Kalda, suite.Baseline, suite.Shots} { // The tests run in other folders.
		if *path != "" {
			if *path, err = filepath.Abs(*path); err != nil {
				return err
			}
		}
	}
	results := runAll(env, chosen)
	return printResults(results, chosen[len(results):])
}

// result is the outcome of one suite.
type result struct {
	name      string
	passed    int // tests and checks
	took, cpu time.Duration
	err       error
	excerpt   string // of a failed suite's output
}

// runAll starts the suites in order, up to -jobs at once. An exclusive suite takes all of these slots. It
// returns the results of those that it has started, which include the first -jobs however short -within is.
func runAll(env *launch.Env, chosen []spec) []result {
	results, slots := make([]result, len(chosen)), make(chan struct{}, *jobs)
	began, started := time.Now(), 0
	var running sync.WaitGroup
	for i, s := range chosen {
		need := 1
		if s.exclusive {
			need = *jobs
		}
		for range need {
			slots <- struct{}{}
		}
		if isLate := *within > 0 && time.Since(began) > *within; isLate && i >= *jobs {
			break
		}
		started++
		running.Go(func() {
			results[i] = runSuite(env, s)
			for range need {
				<-slots
			}
		})
	}
	running.Wait()
	return results[:started]
}

var (
	passLine     = regexp.MustCompile(`^\s*(--- PASS|ok\s|found )|^Benchmark\S+\s+\d`)
	failureLine  = regexp.MustCompile(`FAIL|panic: |: kept /`)
	progressLine = regexp.MustCompile(`^\s*=== (RUN|PAUSE|CONT|NAME)`)
	// What a suite has left out is shown even if it passes.
	notRunLine = regexp.MustCompile(`^\s*not run: |, \d+ not run$`)
	// go test ends with such a line even if it skipped every test or found none.
	packageLine = regexp.MustCompile(`^ok\s+github.com/`)
)

func runSuite(env *launch.Env, s spec) (r result) {
	r.name = s.name
	r.err = errors.Join(env.Ctx.Err(), s.checkNeeds())
	if r.err != nil {
		return r
	}
	args := s.commandLine()
	fmt.Printf("--- %s: %s\n", s.name, s.about)
	began := time.Now()
	output, writer := io.Pipe()
	cmd := launch.Command(env.Ctx, env.Root, []string{"CGO_ENABLED=0"}, writer, args...)
	// On SIGINT, unlike SIGTERM, go test waits until the test has stopped its servers.
	cmd.Cancel, cmd.WaitDelay = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }, time.Minute
	go func() {
		r.err = cmd.Run()
		_ = writer.Close()
	}()
	var hidden strings.Builder
	for lines := bufio.NewReader(output); ; {
		line, err := lines.ReadString('\n')
		line = strings.TrimSuffix(line, "\n")
		if err != nil && line == "" {
			break
		}
		// A test passes even if the pattern selects none of its subtests, so only those count then.
		if passLine.MatchString(line) && (s.pkg == "" || !packageLine.MatchString(line)) &&
			(!strings.Contains(s.testPattern(), "/") || strings.Contains(line, "/")) {
			r.passed++
		}
		switch {
		case progressLine.MatchString(line):
		case *verbose || s.isBenchmark() || notRunLine.MatchString(line):
			fmt.Printf("%s: %s\n", s.name, line)
		default:
			fmt.Fprintf(&hidden, "%s: %s\n", s.name, line)
		}
	}
	r.took = time.Since(began)
	if cmd.ProcessState != nil {
		r.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}
	if r.err == nil && r.passed == 0 && !s.isBenchmark() {
		r.err = errors.New("no test ran")
	}
	if r.err != nil {
		fmt.Printf("%s--- %s FAILED: %s\n", hidden.String(), s.name, strings.Join(args, " "))
		r.excerpt = failureExcerpt(hidden.String())
	}
	return r
}

// failureExcerpt returns the lines around the first sign of a failure. They are repeated after the results,
// because the end of a long log is often all that is kept.
func failureExcerpt(output string) string {
	const linesAround = 6
	lines := strings.SplitAfter(output, "\n")
	first := max(slices.IndexFunc(lines, failureLine.MatchString), 0)
	return strings.Join(lines[max(first-linesAround, 0):min(first+linesAround, len(lines))], "")
}

func (s spec) checkNeeds() error {
	var missing []string
	for need := range strings.FieldsSeq(s.needs) {
		if _, err := exec.LookPath(need); need == "root" && os.Geteuid() != 0 || need != "root" && err != nil {
			missing = append(missing, need)
		}
	}
	if missing != nil {
		return errors.New("needs " + strings.Join(missing, ", "))
	}
	return nil
}

func printResults(results []result, notRun []spec) error {
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nsuite\tchecks passed\tseconds\tCPU seconds\tresult")
	failed := 0
	for _, r := range results {
		verdict := "ok"
		if r.err != nil {
			verdict, failed = "FAILED: "+r.err.Error(), failed+1
		}
		fmt.Fprintf(table, "%s\t%d\t%.0f\t%.0f\t%s\n", r.name, r.passed, r.took.Seconds(), r.cpu.Seconds(), verdict)
	}
	for _, s := range notRun {
		fmt.Fprintf(table, "%s\t-\t-\t-\tnot run: the time of -within had passed\n", s.name)
	}
	summary := fmt.Sprintf("%d passed, %d failed", len(results)-failed, failed)
	if len(notRun) > 0 {
		summary += fmt.Sprintf(", %d skipped", len(notRun))
	}
	fmt.Fprintln(table, summary)
	if err := table.Flush(); err != nil || failed == 0 {
		return err
	}
	var names []string
	for _, r := range results {
		if r.err != nil {
			fmt.Print(r.excerpt)
			names = append(names, r.name)
		}
	}
	return errors.New("failed: " + strings.Join(names, ", "))
}

func printList(out io.Writer) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "suite\twhat it checks [what it needs besides Go]")
	for _, s := range suites {
		needs := strings.Join(append(strings.Fields(s.needs), s.libraries...), ", ")
		fmt.Fprintf(table, "%s\t%s\n", s.name, strings.TrimSuffix(s.about+" ["+needs+"]", " []"))
	}
	fmt.Fprintln(table, "\ngroup\tmembers")
	for _, g := range groups {
		fmt.Fprintf(table, "%s\t%s\n", g.name, strings.TrimSuffix(g.members+" (short: "+g.short+")", " (short: )"))
	}
	return table.Flush()
}
