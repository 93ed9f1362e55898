package engine

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// insideVariable is set for the test that runs in the namespaces.
const insideVariable = "KALDA_TEST_ENGINE_NAMESPACES"

// repeatInNamespaces runs the current test again in new namespaces. When it exits, the kernel ends every
// process in them and removes their mounts and networks.
func repeatInNamespaces(e *suite.Env, packages string) (err error) {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	state := filepath.Join(e.Work, "namespaces")
	cgroups, err := createCgroups(filepath.Base(e.Work))
	defer func() { err = errors.Join(err, removeCgroups(cgroups), os.RemoveAll(state)) }()
	if err != nil {
		return err
	}
	pattern := "^" + e.T.Name() + "$"
	if _, subtests, found := strings.Cut(flag.Lookup("test.run").Value.String(), "/"); found {
		pattern += "/" + subtests
	}
	args := slices.Concat(
		[]string{e.Path("containers/engine/namespaces.sh"), self},
		os.Args[1:],
		[]string{"-test.run=" + pattern, "-test.count=1", "-test.testlogfile=", "-kalda=" + e.Kalda},
	)
	cmd := launch.Command(e.Ctx, "", nil, e.Out, args...)
	cmd.Env = append(slices.DeleteFunc(cmd.Env, pointsOutside), insideVariable+"=1", "KUBECONFIG="+os.DevNull,
		"ENGINE_STATE="+state, "ENGINE_PACKAGES="+packages, "ENGINE_CGROUPS="+strings.Join(cgroups, "\n"))
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("the test in the engine's namespaces: %w", err)
	}
	return nil
}

// pointsOutside reports whether a variable can name another engine or a proxy.
func pointsOutside(variable string) bool {
	name, _, _ := strings.Cut(strings.ToUpper(variable), "=")
	return strings.HasPrefix(name, "DOCKER_") || strings.HasSuffix(name, "_PROXY")
}

// createCgroups creates a child of this process's cgroup in each hierarchy, so that its limits still apply.
// After an error it returns those that it has created.
func createCgroups(name string) (created []string, _ error) {
	memberships, err := os.ReadFile("/proc/self/cgroup")
	if err != nil || !strings.Contains(string(memberships), ":memory:") {
		return nil, errors.New("a private engine needs Linux with cgroup v1; name a running engine with -docker")
	}
	for line := range strings.Lines(string(memberships)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		controllers, path := strings.TrimPrefix(fields[1], "name="), fields[2]
		if controllers == "" {
			continue // The hierarchy of version 2 is not mounted inside.
		}
		dir := filepath.Join("/sys/fs/cgroup", controllers, path, name)
		if err := os.Mkdir(dir, 0o755); err != nil {
			return created, err
		}
		created = append(created, dir)
	}
	return created, nil
}

// removeCgroups removes cgroups and their descendants. It waits for their last processes to exit.
func removeCgroups(cgroups []string) error {
	return launch.Poll(context.Background(), time.Minute, 20*time.Millisecond, func() (err error) {
		var dirs []string
		for _, cgroup := range cgroups {
			_ = filepath.WalkDir(cgroup, func(path string, entry fs.DirEntry, err error) error {
				if err == nil && entry.IsDir() {
					dirs = append(dirs, path)
				}
				return nil
			})
		}
		for _, dir := range slices.Backward(dirs) {
			err = errors.Join(err, os.Remove(dir))
		}
		return err
	})
}
