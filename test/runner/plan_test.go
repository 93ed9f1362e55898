package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/test/launch"
)

// clone is a repository with one commit, in which fake suites run.
type clone struct {
	t       *testing.T
	env     *launch.Env
	outside string // a folder for the results, and for what the suites write
}

func newClone(t *testing.T) *clone {
	if err := (spec{needs: "git"}).checkNeeds(); err != nil {
		t.Skip(err)
	}
	c := &clone{t, &launch.Env{Ctx: t.Context(), Root: t.TempDir()}, t.TempDir()}
	c.shell("git init -q && echo 1 >file && git add file")
	c.commit()
	return c
}

func (c *clone) shell(command string) {
	c.t.Helper()
	if err := c.env.Run(c.env.Root, []string{"GIT_CONFIG_GLOBAL=" + os.DevNull}, "sh", "-c", command); err != nil {
		c.t.Fatal(err)
	}
}

func (c *clone) commit() {
	c.shell("git -c user.name=test -c user.email=test@example.com commit -qam change")
}

func (c *clone) forget() {
	p, err := openProgress(c.env, c.outside, nil, true)
	if err != nil {
		c.t.Fatal(err)
	}
	p.close()
}

// suite returns one that notes its start, and passes if the command succeeds.
func (c *clone) suite(name, command string) spec {
	return fixed(name, "OUT='"+c.outside+"'; echo "+name+` >>"$OUT/started"; `+command+" && echo ok check", "")
}

// run returns the suites that it has started, the table, and the run's error.
func (c *clone) run(p plan, flags ...string) (started, table string, err error) {
	c.t.Helper()
	log := filepath.Join(c.outside, "started")
	_ = os.Remove(log)
	p.jobs = 1
	p.progress, err = openProgress(c.env, c.outside, flags, false)
	if err != nil {
		c.t.Fatal(err)
	}
	defer p.progress.close()
	var out strings.Builder
	err = printResults(&out, p.run(c.env))
	names, _ := os.ReadFile(log)
	return strings.Join(strings.Fields(string(names)), " "), out.String(), err
}

func TestInterruptedRunIsContinued(t *testing.T) {
	c := newClone(t)
	p := plan{chosen: []spec{
		c.suite("a", "true"),
		c.suite("b", `[ -e "$OUT/waiting" ] || { touch "$OUT/waiting"; while sleep 0.05; do :; done; }`),
		c.suite("c", "true"),
	}}
	ctx, interrupt := context.WithCancel(t.Context())
	c.env.Ctx = ctx
	go func() {
		defer interrupt()
		_ = launch.Poll(ctx, time.Minute, time.Millisecond, func() error {
			_, err := os.Stat(filepath.Join(c.outside, "waiting"))
			return err
		})
	}()
	started, _, err := c.run(p)
	if started != "a b" || err == nil || err.Error() != "unfinished: b, c" {
		t.Fatalf("the interrupted run started %q and returned %v; want a and b, and that b and c are unfinished", started, err)
	}
	c.env.Ctx = t.Context()
	started, table, err := c.run(p)
	if started != "b c" || err != nil || !strings.HasSuffix(table, "\n3 passed, 0 failed\n") {
		t.Errorf("the second run started %q, returned %v and printed %s\nwant b and c, and that all three passed", started, err, table)
	}
}

func TestFailureStaysInTheTableAfterAPass(t *testing.T) {
	c := newClone(t)
	p := plan{chosen: []spec{c.suite("flaky", `[ -e "$OUT/mended" ] || { echo FAIL the cause; false; }`)}}
	for range 2 {
		if _, _, err := c.run(p); err == nil || err.Error() != "failed: flaky" {
			t.Fatalf("run() = %v; want that flaky failed", err)
		}
	}
	c.shell("touch '" + c.outside + "/mended'")
	for range 2 {
		_, table, err := c.run(p)
		if err == nil || !strings.Contains(table, "ok, but failed in 2 of 3 runs") || !strings.Contains(table, "the cause") {
			t.Errorf("run() = %v, and printed %s\nwant an error, and both failures with their cause", err, table)
		}
	}
}

func TestResultsBelongToOneSourceAndItsFlags(t *testing.T) {
	c := newClone(t)
	p := plan{chosen: []spec{c.suite("a", "true")}}
	binary := filepath.Join(c.outside, "kalda")
	for _, step := range []struct {
		what   string
		change func()
		flags  []string
		want   string
	}{
		{"the first run", func() {}, nil, "a"},
		{"no change", func() {}, nil, ""},
		{"another seed", func() {}, []string{"-seed=2"}, "a"},
		{"a changed file", func() { c.shell("echo 2 >file") }, nil, "a"},
		{"a commit", c.commit, nil, "a"},
		{"a new file", func() { c.shell("echo 1 >new") }, nil, "a"},
		{"a change of the new file", func() { c.shell("echo 2 >new") }, nil, "a"},
		{"its removal", func() { c.shell("rm new") }, nil, ""},
		{"-keep", func() {}, []string{"-keep=true"}, ""},
		{"another binary", func() { c.shell("echo 1 >'" + binary + "'") }, []string{"-kalda=" + binary}, "a"},
		{"its next build", func() { c.shell("echo 2 >'" + binary + "'") }, []string{"-kalda=" + binary}, "a"},
		{"-again", c.forget, nil, "a"},
		{"other flags for Go", func() { t.Setenv("GOFLAGS", "-run=One") }, nil, "a"},
	} {
		step.change()
		if started, _, err := c.run(p, step.flags...); started != step.want || err != nil {
			t.Errorf("after %s, run() started %q and returned %v; want %q", step.what, started, err, step.want)
		}
	}
}

func TestChangeOfTheSourceEndsTheRun(t *testing.T) {
	c := newClone(t)
	started, table, err := c.run(plan{chosen: []spec{c.suite("a", "echo 2 >file"), c.suite("b", "true")}})
	if started != "a" || err == nil || strings.Count(table, "not run: the source has changed") != 2 {
		t.Errorf("run() started %q, returned %v and printed %s\nwant only a, and the change in both rows", started, err, table)
	}
	_, _, err = c.run(plan{chosen: []spec{c.suite("a", "echo 3 >file && false")}})
	if err == nil || err.Error() != "failed: a" {
		t.Errorf("run() = %v; want that a failed, although it also changed the source", err)
	}
}

func TestSkipDoesNotHideAFailure(t *testing.T) {
	c := newClone(t)
	p := plan{chosen: []spec{c.suite("a", "echo FAIL the cause && false")}}
	_, _, _ = c.run(p)
	p.skipped = p.chosen
	started, table, err := c.run(p)
	if started != "" || err == nil || !strings.Contains(table, "the cause") {
		t.Errorf("run() started %q, returned %v and printed %s\nwant no start, and the earlier failure", started, err, table)
	}
}

func TestSuitesThatDoNotRunAreNamed(t *testing.T) {
	c := newClone(t)
	a, b := c.suite("a", "true"), c.suite("b", "true")
	started, table, err := c.run(plan{chosen: []spec{a, b}, skipped: []spec{b}})
	if started != "a" || err != nil || !strings.HasSuffix(table, "not run: -skip names it\n1 passed, 0 failed, 1 skipped\n") {
		t.Errorf("with -skip b, run() started %q, returned %v and printed %s\nwant only a, and a row for b", started, err, table)
	}
	started, table, err = c.run(plan{chosen: []spec{b.needing("no-such-program")}})
	if started != "" || err == nil || !strings.Contains(table, "not run: needs no-such-program") {
		t.Errorf("run() started %q, returned %v and printed %s\nwant an error, and the missing program", started, err, table)
	}
	if _, err := chooseSkipped("smoke,no-such-suite"); err == nil {
		t.Error("-skip accepted an unknown name")
	}
}

func TestAnInterruptionDoesNotHideAFailure(t *testing.T) {
	c := newClone(t)
	p := plan{chosen: []spec{c.suite("a", "echo FAIL the cause && false")}}
	_, _, _ = c.run(p)
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	c.env.Ctx = ctx
	if _, table, err := c.run(p); err == nil || err.Error() != "failed: a" || !strings.Contains(table, "the cause") {
		t.Errorf("run() = %v, and printed %s\nwant the earlier failure", err, table)
	}
}

func TestARunWithoutATestFails(t *testing.T) {
	c := newClone(t)
	a := fixed("a", "echo 'ok  github.com/kalda/kalda/embed 0.1s [no tests to run]'", "")
	if _, table, err := c.run(plan{chosen: []spec{a}}); err == nil || !strings.Contains(table, "no test ran") {
		t.Errorf("run() = %v, and printed %s\nwant that no test ran", err, table)
	}
	b := []spec{c.suite("b", "true")}
	if _, _, err := c.run(plan{chosen: b, skipped: b}); err == nil {
		t.Error("run() succeeded, although it skipped every suite")
	}
}

func TestASecondCallForTheSameSourceIsRefused(t *testing.T) {
	c := newClone(t)
	first, err := openProgress(c.env, c.outside, nil, false)
	if err != nil {
		t.Fatal(err)
	}
	defer first.close()
	if _, err := openProgress(c.env, c.outside, nil, true); err == nil {
		t.Error("openProgress() succeeded beside another call")
	}
}
