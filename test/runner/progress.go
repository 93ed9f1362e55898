package main

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"github.com/kalda/kalda/test/launch"
)

// progress keeps the results of the level "all" in a file, so that a later call continues where this one stops.
// The file belongs to one state of the source and one set of flags.
type progress struct {
	env    *launch.Env
	file   string
	source string   // as describeSource returned it when the call began
	lock   *os.File // keeps a second call from overwriting these results

	mu      sync.Mutex
	results map[string]result // the last one of each suite that has passed or failed
}

// openProgress loads the results that dir has for the current source and these flags. With forget, it begins
// without any.
func openProgress(env *launch.Env, dir string, flags []string, forget bool) (*progress, error) {
	// The result of a suite that has just ended is saved even if the run is interrupted meanwhile.
	env = &launch.Env{Ctx: context.WithoutCancel(env.Ctx), Root: env.Root}
	source, err := describeSource(env)
	if err != nil {
		return nil, err
	}
	conditions, err := describeConditions(env, flags)
	if err != nil {
		return nil, err
	}
	name := fmt.Sprintf("%.8x.json", sha256.Sum256([]byte(source+conditions)))
	p := &progress{env: env, file: filepath.Join(dir, name), source: source, results: map[string]result{}}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	if p.lock, err = os.Create(p.file + ".lock"); err != nil {
		return nil, err
	}
	err = syscall.Flock(int(p.lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	switch {
	case err != nil:
		err = fmt.Errorf("another call is running the level all for %s: %w", source, err)
	case forget:
		err = os.RemoveAll(p.file)
	default:
		err = p.load()
	}
	if err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

func (p *progress) load() error {
	text, err := os.ReadFile(p.file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = json.Unmarshal(text, &p.results)
	}
	if err != nil {
		return fmt.Errorf("reading the results in %s, which -again discards: %w", p.file, err)
	}
	fmt.Printf("Continuing the run for %s, in which %d suites have ended.\n", p.source, len(p.results))
	return nil
}

func (p *progress) close() { _ = p.lock.Close() }

// resultOf returns the last result of a suite, or the zero value. A nil progress has none.
func (p *progress) resultOf(suite string) result {
	if p == nil {
		return result{}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.results[suite]
}

// checkSource returns an error if the source has changed since the call began. Each suite compiles its tests
// when it starts, so the results would then belong to no one commit. An edit that is undone before the next
// suite starts or ends goes unnoticed.
func (p *progress) checkSource() error {
	source, err := describeSource(p.env)
	if err == nil && source != p.source {
		return errors.New("the source has changed during the run; git status shows where")
	}
	return err
}

// save stores a result unless the source has changed, and returns it with the suite's earlier failures.
func (p *progress) save(r result) (result, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.checkSource(); err != nil {
		return r, err
	}
	if earlier := p.results[r.Name]; earlier.Outcome == failed {
		r.EarlierFailures = earlier.EarlierFailures + 1
		if r.Outcome == passed {
			r.Excerpt = earlier.Excerpt
		}
	}
	p.results[r.Name] = r
	text, err := json.MarshalIndent(p.results, "", "  ")
	if err != nil {
		return r, err
	}
	if err := os.WriteFile(p.file+".tmp", text, 0o644); err != nil {
		return r, err
	}
	return r, os.Rename(p.file+".tmp", p.file)
}

// describeSource names the commit, and adds a hash of the changed and the new files if there are any.
func describeSource(env *launch.Env) (string, error) {
	git := func(args ...string) (string, error) {
		// Root may run the suites in another user's clone.
		out, err := env.Output(env.Root, nil, append([]string{"git", "-c", "safe.directory=" + env.Root}, args...)...)
		if err != nil {
			return "", fmt.Errorf("the level all keeps its results by commit, so it needs git and a clone: %w", err)
		}
		return out, nil
	}
	commit, err := git("rev-parse", "--short=12", "HEAD")
	if err != nil {
		return "", err
	}
	changes, err := git("diff", "--binary", "--no-ext-diff", "HEAD")
	if err != nil {
		return "", err
	}
	newFiles, err := git("ls-files", "-z", "--others", "--exclude-standard")
	if err != nil {
		return "", err
	}
	source := "commit " + strings.TrimSpace(commit)
	if changes == "" && newFiles == "" {
		return source, nil
	}
	hash := sha256.New()
	fmt.Fprint(hash, changes)
	for name := range strings.SplitSeq(newFiles, "\x00") {
		text, _ := os.ReadFile(filepath.Join(env.Root, name)) // What cannot be read counts by its name.
		fmt.Fprintf(hash, "%q %x\n", name, sha256.Sum256(text))
	}
	return fmt.Sprintf("%s with the uncommitted changes %.4x", source, hash.Sum(nil)), nil
}

// describeConditions names what a result depends on besides the source: Go's version and flags, the suites'
// flags, and the contents of the binaries that those name.
func describeConditions(env *launch.Env, flags []string) (string, error) {
	conditions, err := env.Output(env.Root, nil, "go", "env", "GOVERSION", "GOFLAGS")
	if err != nil {
		return "", err
	}
	for _, f := range flags {
		name, value, _ := strings.Cut(f, "=")
		switch name {
		case "-keep":
		case "-kalda", "-baseline":
			binary, err := os.ReadFile(value)
			if err != nil {
				return "", err
			}
			conditions += fmt.Sprintf("%s=%x\n", name, sha256.Sum256(binary))
		default:
			conditions += f + "\n"
		}
	}
	return conditions, nil
}
