// Package engine gives a test a real Docker engine, and builds Kalda's image on it.
//
// By default the test and the engine run in namespaces of their own, which have no route to any other
// network. That needs root and version 1 of cgroups. No registry can be reached from there, so the image is
// built on stand-ins for its base images. With the flag -docker, the test uses that engine and the real bases
// instead.
//
//	e := suite.New(t)
//	jars, err := e.Jars("kafka-4.4") // Download first.
//	engine.Run(e, func(d *engine.Engine) {
//		err := d.BuildImage("kalda-test", e.Kalda)
//		id, err := d.Docker("run", "--detach", "kalda-test")
//	})
package engine

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// Engine is a running Docker engine. DOCKER_HOST names it for every program that the test starts.
type Engine struct {
	env      *suite.Env
	packages string // the unpacked Debian packages; empty for the engine of -docker
}

// Run calls body with an engine. It must be called once, from a top-level test.
//
// A Go process cannot change its namespaces, so Run starts the same test again inside them, and only that
// process calls body. The code before Run is thus executed twice, and has a network only the first time.
func Run(e *suite.Env, body func(*Engine)) {
	e.T.Helper()
	if *suite.Docker != "" {
		e.T.Setenv("DOCKER_HOST", *suite.Docker)
		body(&Engine{env: e})
		return
	}
	packages, err := debianPackages(e.Env)
	suite.Must(e.T, err)
	if os.Getenv(insideVariable) == "" {
		suite.Must(e.T, repeatInNamespaces(e, packages))
		return
	}
	d := &Engine{env: e, packages: packages}
	suite.Must(e.T, d.start())
	body(d)
}

// Private reports whether the engine runs in the test's namespaces, with stand-ins for the base images.
func (d *Engine) Private() bool { return d.packages != "" }

func (d *Engine) start() error {
	const host = "unix:///run/docker.sock" // /run is private.
	daemon := d.env.NewProcess("dockerd")
	d.env.T.Setenv("DOCKER_HOST", host)
	d.env.T.Setenv("DOCKER_CONFIG", daemon.Dir)
	d.env.T.Setenv("DOCKER_BUILDKIT", "0")
	// The file replaces the machine's. Without the key dns, containers would get public resolvers.
	config := filepath.Join(daemon.Dir, "daemon.json")
	if err := os.WriteFile(config, []byte(`{"dns": ["127.0.0.1"]}`), 0o644); err != nil {
		return err
	}
	if err := daemon.Spawn(nil, "dockerd", "--host", host, "--config-file", config); err != nil {
		return err
	}
	return daemon.Await(func() error {
		if _, err := os.Stat(strings.TrimPrefix(host, "unix://")); err != nil {
			return err
		}
		_, err := d.Docker("version")
		return err
	})
}

// Docker runs a command of docker, and returns its standard output without the space around it. An error
// includes all output.
func (d *Engine) Docker(args ...string) (string, error) { return d.docker(d.env.Ctx, args) }

// Discard runs a command of docker that cleans up, even if the test was interrupted. It ignores a failure.
func (d *Engine) Discard(args ...string) { _, _ = d.docker(context.WithoutCancel(d.env.Ctx), args) }

func (d *Engine) docker(ctx context.Context, args []string) (string, error) {
	var stdout, stderr strings.Builder
	cmd := launch.Command(ctx, d.env.Work, nil, &stdout, append([]string{"docker"}, args...)...)
	cmd.Stderr = &stderr
	err := cmd.Run()
	if err != nil {
		err = fmt.Errorf("docker %.500s: %w\n%s%s", strings.Join(args, " "), err, &stdout, &stderr)
	}
	return strings.TrimSpace(stdout.String()), err
}

// The base images that the Dockerfile names. The stand-in for Base holds busybox and bash.
const (
	Base      = "alpine:3.22"
	buildBase = "golang:1.27"
)

// BuildImage builds the repository's Dockerfile, with further flags of docker build. On stand-ins the image
// holds the given binary. On the real bases it holds what the Dockerfile compiles.
func (d *Engine) BuildImage(tag, binary string, flags ...string) error {
	if d.Private() {
		script := d.env.Path("containers/engine/stand-ins.sh")
		if err := d.env.Run(d.env.Work, nil, script, d.packages, binary, Base, buildBase); err != nil {
			return err
		}
	}
	_, err := d.Docker(append([]string{"build", "--tag", tag, d.env.Root}, flags...)...)
	return err
}
