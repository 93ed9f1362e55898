// Command runner runs the named suites, each as a command of its own, and prints a table of the results.
// test/run builds and starts it, and test/README.md is its manual.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// The runner's own flags. Those of package suite are passed on to the tests.
var (
	short   = flag.Bool("short", false, "run the short form of each suite and group")
	jobs    = flag.Int("jobs", 1, "how many suites run at once")
	skip    = flag.String("skip", "", "leave out these suites or groups, separated by commas")
	again   = flag.Bool("again", false, "with the level all: forget the results so far, and begin again")
	verbose = flag.Bool("v", false, "show all output, not only that of failed suites")
	list    = flag.Bool("list", false, "list the suites, groups and levels")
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
	ctx, stop := signal.NotifyContext(context.Background(), stopSignals()...)
	err := run(ctx, names)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "test/run:", err)
		os.Exit(1)
	}
}

// stopSignals returns the signals on which the runner stops its suites. SIGPIPE comes when Ctrl-C has already
// ended a tee that reads the output.
func stopSignals() []os.Signal {
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGPIPE}
	if underNohup := signal.Ignored(syscall.SIGHUP); !underNohup {
		signals = append(signals, syscall.SIGHUP)
	}
	return signals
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
	if *jobs < 1 {
		return errors.New("-jobs must be at least 1")
	}
	if slices.ContainsFunc(names, isLevel) {
		*short = true
	}
	plan := plan{jobs: *jobs}
	if plan.chosen, err = choose(names, *short); err != nil {
		return err
	}
	if plan.skipped, err = chooseSkipped(*skip); err != nil {
		return err
	}
	if err := makePathsAbsolute(); err != nil {
		return err
	}
	if slices.Contains(names, levelAll) {
		plan.progress, err = openProgress(env, filepath.Join(launch.Cache(), "results"), suiteFlags(), *again)
		if err != nil {
			return err
		}
		defer plan.progress.close()
	}
	if *suite.Kalda == "" && slices.ContainsFunc(plan.chosen, func(s spec) bool { return s.pkg != "" }) {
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
	results := plan.run(env)
	if plan.progress != nil {
		fmt.Printf("\nThe results for %s:", plan.progress.source)
	}
	return printResults(os.Stdout, results)
}

// makePathsAbsolute changes the flags that name files, because the tests run in other folders.
func makePathsAbsolute() (err error) {
	for _, path := range []*string{suite.Kalda, suite.Baseline, suite.Shots} {
		if *path == "" {
			continue
		}
		if *path, err = filepath.Abs(*path); err != nil {
			return err
		}
	}
	return nil
}
