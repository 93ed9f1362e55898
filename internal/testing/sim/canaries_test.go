//go:build long

package sim

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// canarySeeds is how many seeds, from 1 on, the simulation may take to find a canary.
const canarySeeds = "300"

// canary is a patch that plants a bug in the quorum.
type canary struct {
	name       string
	patch      string   // the absolute path of the patch
	files      []string // the files that it changes, relative to the repository's root
	violations []string // the reports by which the simulation may find the bug; each is a part of a message
}

// TestCanary shows that the simulation's checks work. It builds the simulation with the canaries, and runs
// it with one at a time. Each must break the invariant that its patch names.
func TestCanary(t *testing.T) {
	canaries := readCanaries(t)
	binary := buildWithCanaries(t, canaries)
	for _, c := range canaries {
		t.Run(c.name, func(t *testing.T) {
			output, err := simulate(binary, c.name, "-sim.seeds="+canarySeeds)
			if err == nil {
				t.Fatalf("the simulation did not find the bug in %s seeds", canarySeeds)
			}
			failure := regexp.MustCompile(`(?s)\.go:\d+: ([^\n]*).*(-sim\.seed=\d+)`).FindStringSubmatch(output)
			if failure == nil {
				t.Fatalf("the simulation ended with %v, and reported no violation:\n%s", err, output)
			}
			report, seedArgument := failure[1], failure[2]
			if !slices.ContainsFunc(c.violations, func(v string) bool { return strings.Contains(report, v) }) {
				t.Fatalf("%s reports %q, want one of %q", seedArgument, report, c.violations)
			}
			if output, err := simulate(binary, "", seedArgument); err != nil {
				t.Fatalf("%s also fails without the bug:\n%s", seedArgument, output)
			}
			t.Logf("%s: %s", seedArgument, report)
		})
	}
}

func readCanaries(t *testing.T) (canaries []canary) {
	paths, err := filepath.Glob(canaryPatches)
	if len(paths) == 0 {
		t.Fatalf("nothing matches %s: %v", canaryPatches, err)
	}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		c := canary{name: strings.TrimSuffix(filepath.Base(path), ".patch")}
		if c.patch, err = filepath.Abs(path); err != nil {
			t.Fatal(err)
		}
		for line := range strings.SplitSeq(string(text), "\n") {
			if file, ok := strings.CutPrefix(line, "+++ b/"); ok {
				c.files = append(c.files, file)
			}
			if violation, ok := strings.CutPrefix(line, "Violation: "); ok {
				c.violations = append(c.violations, violation)
			}
		}
		canaries = append(canaries, c)
	}
	return canaries
}

// buildWithCanaries returns the path of a test binary of this package in which KALDA_CANARY selects a canary.
// The patches are applied to copies, so the repository stays as it is.
func buildWithCanaries(t *testing.T, canaries []canary) string {
	work := t.TempDir()
	plant := []string{"run", "./internal/testing/explorer/plant", work}
	for _, c := range canaries {
		folder := filepath.Join(work, "patched", c.name)
		for _, file := range c.files {
			copyFile(t, filepath.Join(repositoryRoot, file), filepath.Join(folder, file))
		}
		runIn(t, folder, "git", "apply", c.patch)
		plant = append(plant, c.name)
	}
	runIn(t, repositoryRoot, "go", plant...)
	for _, c := range canaries {
		if _, err := os.Stat(filepath.Join(work, c.name+".json")); err == nil {
			t.Fatalf("%s must change only the bodies of functions, to share a binary with the others", c.name)
		}
	}
	// The overlay's paths are relative to the repository's root.
	overlay, binary := filepath.Join(work, "all.json"), filepath.Join(work, "sim.test")
	runIn(t, repositoryRoot, "go", "test", "-c", "-vet=off", "-overlay", overlay, "-o", binary, "./internal/testing/sim")
	return binary
}

// simulate runs TestKRaft with the named canary, or with none if the name is empty.
func simulate(binary, name, seeds string) (output string, err error) {
	cmd := exec.Command(binary, "-test.run=^TestKRaft$", seeds)
	cmd.Env = append(os.Environ(), "KALDA_CANARY="+name)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func copyFile(t *testing.T, from, to string) {
	t.Helper()
	text, err := os.ReadFile(from)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(to, text, 0o644); err != nil {
		t.Fatal(err)
	}
}

func runIn(t *testing.T, folder, program string, arguments ...string) {
	t.Helper()
	cmd := exec.Command(program, arguments...)
	cmd.Dir = folder
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}
