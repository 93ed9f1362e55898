package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/kalda/kalda/test/launch"
)

var (
	passLine     = regexp.MustCompile(`^\s*(--- PASS|ok\s|found )|^Benchmark\S+\s+\d`)
	failureLine  = regexp.MustCompile(`FAIL|panic: |: kept /`)
	progressLine = regexp.MustCompile(`^\s*=== (RUN|PAUSE|CONT|NAME)`)
	// What a suite has left out is shown even if it passes.
	notRunLine = regexp.MustCompile(`^\s*not run: |, \d+ not run$`)
	// go test ends with such a line even if it skipped every test or found none.
	packageLine = regexp.MustCompile(`^ok\s+github.com/`)
)

// runSuite runs one suite's command, and shows its output if it fails.
func runSuite(env *launch.Env, s spec) result {
	if err := s.checkNeeds(); err != nil {
		return result{Name: s.name, Outcome: unfinished, Reason: err.Error()}
	}
	args := s.commandLine()
	fmt.Printf("--- %s: %s\n", s.name, s.about)
	began := time.Now()
	output, writer := io.Pipe()
	cmd := launch.Command(env.Ctx, env.Root, s.environment(), writer, args...)
	// On SIGINT, unlike SIGTERM, go test waits until the test has stopped its servers.
	cmd.Cancel, cmd.WaitDelay = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }, time.Minute
	var err error
	go func() {
		err = cmd.Run()
		_ = writer.Close()
	}()
	checks, hidden := readOutput(output, s)
	r := result{Name: s.name, Outcome: passed, Checks: checks, Took: time.Since(began)}
	if cmd.ProcessState != nil {
		r.CPU = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}
	if err == nil && checks == 0 && !s.isBenchmark() {
		err = errors.New("no test ran")
	}
	switch {
	case env.Ctx.Err() != nil:
		return result{Name: s.name, Outcome: unfinished, Reason: "interrupted"}
	case err != nil:
		fmt.Printf("%s--- %s FAILED: %s\n", hidden, s.name, strings.Join(args, " "))
		r.Outcome, r.Reason, r.Excerpt = failed, err.Error(), failureExcerpt(hidden)
	}
	return r
}

// readOutput reads a suite's output to its end. It returns the number of checks that passed, and the lines that
// it has not shown.
func readOutput(output io.Reader, s spec) (checks int, _ string) {
	var hidden strings.Builder
	for lines := bufio.NewReader(output); ; {
		line, err := lines.ReadString('\n')
		line = strings.TrimSuffix(line, "\n")
		if err != nil && line == "" {
			return checks, hidden.String()
		}
		if s.isPassedCheck(line) {
			checks++
		}
		switch {
		case progressLine.MatchString(line):
		case *verbose || s.isBenchmark() || notRunLine.MatchString(line):
			fmt.Printf("%s: %s\n", s.name, line)
		default:
			fmt.Fprintf(&hidden, "%s: %s\n", s.name, line)
		}
	}
}

func (s spec) isPassedCheck(line string) bool {
	if packageLine.MatchString(line) && (s.pkg != "" || strings.Contains(line, "[no tests to run]")) {
		return false
	}
	// A test passes even if the pattern selects none of its subtests, so only those count then.
	if strings.Contains(s.testPattern(), "/") && !strings.Contains(line, "/") {
		return false
	}
	return passLine.MatchString(line)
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
