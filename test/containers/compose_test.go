//go:build processes

package containers

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/test/containers/engine"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// composeCommand runs Docker Compose.
type composeCommand []string

func findCompose(e *suite.Env) composeCommand {
	if *suite.Docker != "" {
		return composeCommand{"docker", "compose"}
	}
	if path, err := exec.LookPath("docker-compose"); err == nil {
		return composeCommand{path}
	}
	bin, err := engine.Conda(e.Env, "compose", e.Path("containers/conda.txt"))
	suite.Must(e.T, err)
	return composeCommand{filepath.Join(bin, "docker-compose")}
}

// project returns a function that runs a command of Compose on a file, and returns its output.
func (c composeCommand) project(f *fixture, file string) func(string) string {
	line := func(args string) []string {
		return slices.Concat(c, []string{"--file", file, "--project-name", f.name}, strings.Fields(args))
	}
	f.Cleanup(func() {
		if f.Failed() {
			launch.Command(context.Background(), "", nil, f.Output(), line("logs --tail=30")...).Run()
		}
		launch.Command(context.Background(), "", nil, nil, line("down --timeout=0 --volumes --rmi=local")...).Run()
	})
	return func(args string) string {
		f.Helper()
		out, err := f.env.Output("", nil, line(args)...)
		suite.Must(f, err)
		return strings.TrimSpace(out)
	}
}

// cluster writes to the nodes of compose.yaml between recreations of each and of all.
func (c composeCommand) cluster(f *fixture) {
	const up = "up --wait --wait-timeout=240 --pull=never "
	compose := c.project(f, filepath.Join(f.env.Root, "compose.yaml"))
	compose(up)
	client, err := kgo.NewClient(kgo.SeedBrokers("localhost:19092"), kgo.AllowAutoTopicCreation(),
		kgo.DefaultProduceTopic("t"), kgo.RecordDeliveryTimeout(launch.WaitLimit), kgo.UnknownTopicRetries(-1))
	suite.Must(f, err)
	defer client.Close()
	var written, read []string
	for _, step := range []string{"kafka-1", "kafka-2", "kafka-3", ""} {
		for range 100 {
			value := strconv.Itoa(len(written))
			suite.Must(f, client.ProduceSync(f.env.Ctx, kgo.StringRecord(value)).FirstErr())
			written = append(written, value)
		}
		if step == "" {
			compose("down")
		}
		compose(up + "--force-recreate " + step)
	}

	ctx, cancel := context.WithTimeout(f.env.Ctx, launch.WaitLimit)
	defer cancel()
	client.AddConsumeTopics("t")
	for len(read) < len(written) && ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { read = append(read, string(r.Value)) })
	}
	if !slices.Equal(read, written) {
		f.Errorf("wrote %d records, and read %v", len(written), read)
	}
	for id := range strings.FieldsSeq(compose("ps --quiet")) {
		if node := (container{f, id}); node.inspect("len .Mounts") != "1" {
			f.Errorf("stray volumes: %s", node.inspect("json .Mounts"))
		}
	}
}

// anonymousVolumes shows why the default image declares its volumes: a service that mounts none keeps its
// data when Compose recreates it, as it does for an upgrade.
func (c composeCommand) anonymousVolumes(f *fixture) {
	const services = `services:
  kafka: {image: %[1]q}
  apache: {image: %[1]q, environment: [ZOO_MY_ID=1]}
  confluent: {image: %[1]q, environment: [ZOOKEEPER_CLIENT_PORT=2181]}
`
	file := filepath.Join(f.TempDir(), "compose.yaml")
	suite.Must(f, os.WriteFile(file, fmt.Appendf(nil, services, f.image), 0o644))
	compose := c.project(f, file)
	service := func(name string) container { return container{f, compose("ps --quiet " + name)}.awaitReady() }

	compose("up --detach --pull=never")
	service("kafka").shell(writeRecord)
	service("apache").shell("zkCli.sh create /a hello")
	service("confluent").shell("zkCli.sh create /a hello")
	compose("up --detach --pull=never --force-recreate")
	f.expect(service("kafka").shell(readRecord), "hello")
	f.expect(service("apache").shell("zkCli.sh get /a"), "hello")
	f.expect(service("confluent").shell("zkCli.sh get /a"), "hello")
}
