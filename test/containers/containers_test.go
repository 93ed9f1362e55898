//go:build processes

package containers

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/test/containers/engine"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

func TestImage(t *testing.T) {
	e := suite.New(t)
	type scenario struct {
		name string
		run  func(*fixture)
	}
	scenarios := []scenario{
		{"kafka", restrictedKafka},
		{"zookeeper", restrictedZooKeeper},
		{"other-owner", dataOfAnotherUser},
		{"vanishing-data", vanishingData},
	}
	if !testing.Short() {
		compose := findCompose(e)
		scenarios = append(scenarios, []scenario{
			{"host-network", hostNetwork},
			{"client", clientIsHealthy},
			{"compose", compose.cluster},
			{"compose-anonymous", compose.anonymousVolumes},
			{"testcontainers-java", javaTestcontainers(e)},
			{"testcontainers-python", pythonTestcontainers(e)},
			{"memory", memoryLimit},
		}...)
	}
	engine.Run(e, func(d *engine.Engine) {
		run := filepath.Base(e.Work)
		image := run + ":7.9.0" // Testcontainers takes the tag for Confluent's version.
		suite.Must(t, d.BuildImage(image, e.Kalda))
		defer d.Discard("rmi", image)
		for _, s := range scenarios {
			t.Run(s.name, func(t *testing.T) { s.run(&fixture{t, e, d, image, run + "-" + s.name}) })
		}
	})
}

// fixture is what a scenario works with. It removes what it creates, because the engine may be somebody's
// own.
type fixture struct {
	*testing.T
	env    *suite.Env
	engine *engine.Engine
	image  string
	name   string // for a volume or a project; nothing else in the engine has it
}

func (f *fixture) docker(args ...string) string {
	f.Helper()
	out, err := f.engine.Docker(args...)
	suite.Must(f, err)
	return out
}

// volume returns the flag that mounts the scenario's named volume.
func (f *fixture) volume(path string) string {
	f.Cleanup(func() { f.engine.Discard("volume", "rm", f.name) })
	return " --volume=" + f.name + ":" + path
}

func (f *fixture) expect(text, want string) {
	f.Helper()
	if !strings.Contains(text, want) {
		f.Errorf("no %q in:\n%s", want, text)
	}
}

func (f *fixture) expectNone(text string, unwanted ...string) {
	f.Helper()
	for _, word := range unwanted {
		if strings.Contains(text, word) {
			f.Errorf("%q in:\n%s", word, text)
		}
	}
}

type container struct {
	*fixture
	id string
}

// start runs the image with flags of docker run, which are split at spaces.
func (f *fixture) start(flags string, command ...string) container {
	f.Helper()
	args := slices.Concat(strings.Fields("run --detach --pull=never "+flags), []string{f.image}, command)
	c := container{f, f.docker(args...)}
	f.Cleanup(func() {
		if f.Failed() {
			f.Logf("log of %s:\n%s", flags, c.log())
		}
		f.engine.Discard("rm", "--force", "--volumes", c.id)
	})
	return c
}

func (c container) log() string {
	out, _ := c.env.Output("", nil, "docker", "logs", "--tail=200", c.id)
	return out
}

func (c container) inspect(field string) string {
	return c.docker("inspect", "--format={{"+field+"}}", c.id)
}

func (c container) shell(script string) string {
	c.Helper()
	return c.docker("exec", c.id, "sh", "-ec", script)
}

// await ends the test if try keeps failing, or the container exits.
func (c container) await(try func() error) {
	c.Helper()
	suite.Must(c, launch.Poll(c.env.Ctx, launch.WaitLimit, 200*time.Millisecond, func() error {
		err := try()
		if err != nil && c.inspect(".State.Running") != "true" {
			c.Fatal("the container has exited: ", err)
		}
		return err
	}))
}

func (c container) awaitReady() container {
	c.Helper()
	c.await(func() error {
		_, err := c.engine.Docker("exec", c.id, "kalda", "container", "health", "ready")
		return err
	})
	return c
}

// awaitHealthy waits for the image's HEALTHCHECK, and returns what it has printed.
func (c container) awaitHealthy() string {
	c.Helper()
	c.await(func() error {
		if status := c.inspect(".State.Health.Status"); status != "healthy" {
			return fmt.Errorf("the container is %s", status)
		}
		return nil
	})
	return c.inspect("json .State.Health.Log")
}

// awaitExit returns the log.
func (c container) awaitExit() string {
	c.Helper()
	suite.Must(c, launch.Poll(c.env.Ctx, launch.WaitLimit, 200*time.Millisecond, func() error {
		if status := c.inspect(".State.Status"); status != "exited" {
			return fmt.Errorf("the container is %s", status)
		}
		return nil
	}))
	return c.log()
}
