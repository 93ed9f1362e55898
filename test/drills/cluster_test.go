//go:build processes && linux

package drills

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/kafka/authn"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

const (
	topic, group = "orders", "billing"
	diskMiB      = 96
)

// access is how the administrator reaches one node.
type access struct {
	address   string
	flags     []string // name the node and the login to a tool
	console   url.URL
	profile   string // empty without security, like the following
	security  *authn.Client
	transport http.RoundTripper
}

func plainAccess(flag, address, httpAddress string) access {
	console := url.URL{Scheme: "http", Host: httpAddress}
	return access{address: address, flags: []string{flag, address}, console: console}
}

func (a access) get(path string) (*http.Response, error) {
	client := &http.Client{Transport: a.transport, Timeout: waitLimit}
	return client.Get(a.console.String() + path)
}

// drill is one cluster with one fault. It is observed through one node, which no drill stops.
type drill struct {
	*suite.Env
	access

	finding health.Name // whose runbook is being followed
	result  string
}

func (d *drill) must(errs ...error) {
	d.T.Helper()
	suite.Must(d.T, errs...)
}

func (d *drill) mountDisk(path string) string {
	d.must(os.MkdirAll(path, 0o755), syscall.Mount("tmpfs", path, "tmpfs", 0, fmt.Sprintf("size=%dm", diskMiB)))
	d.unmountAtEnd(path)
	return path
}

func (d *drill) unmountAtEnd(path string) {
	d.T.Cleanup(func() {
		for _, p := range d.Processes() { // A server would take the loss of its disk for a fault.
			if p.Running() {
				_ = p.Kill()
			}
		}
		d.must(syscall.Unmount(path, syscall.MNT_DETACH))
	})
}

func (d *drill) awaitReady(k *launch.Kafka, a access) {
	d.must(launch.Poll(d.Ctx, waitLimit, pollInterval/4, func() error {
		resp, err := a.get("/health/ready")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("node %d is not ready", k.ID)
		}
		return nil
	}, k.Process))
}

func (d *drill) tool(name string, args ...string) {
	d.T.Helper()
	d.must(d.Run(d.Work, nil, slices.Concat([]string{d.Kalda, name}, d.flags, args)...))
}

// createTopic takes an assignment such as "1:2,2:1".
func (d *drill) createTopic(assignment string, configs ...string) {
	args := []string{"--create", "--topic", topic, "--replica-assignment", assignment}
	for _, c := range configs {
		args = append(args, "--config", c)
	}
	d.tool("topics", args...)
}

func (d *drill) client(options ...kgo.Opt) *kgo.Client {
	options = append(kclient.ConnectOptions(d.security, waitLimit), options...)
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(d.address), kgo.DefaultProduceTopic(topic),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.DisableClientMetrics())...)
	d.must(err)
	d.T.Cleanup(client.Close)
	return client
}

func (d *drill) produce(client *kgo.Client, value []byte) {
	d.T.Helper()
	ctx, cancel := context.WithTimeout(d.Ctx, waitLimit)
	defer cancel()
	d.must(client.ProduceSync(ctx, &kgo.Record{Value: value}).FirstErr())
}

func (d *drill) produceMiB(n int) {
	client, value := d.client(), make([]byte, 512<<10)
	for range 2 * n {
		d.produce(client, value)
	}
}

// repeat runs an action in the background until the drill ends.
func (d *drill) repeat(pause time.Duration, action func(context.Context)) {
	ctx := d.T.Context()
	go func() {
		for clock.Sleep(ctx.Done(), pause) {
			action(ctx)
		}
	}()
}

func (d *drill) keepProducing() {
	client := d.client()
	d.repeat(time.Second/2, func(ctx context.Context) { client.ProduceSync(ctx, kgo.StringRecord("order")) })
}

// tamper makes a server's system calls slow or faulty, until the returned process ends.
func (d *drill) tamper(server *launch.Process, calls, fault string, options ...string) *launch.Process {
	p := d.NewProcess("strace")
	args := []string{"strace", "-f", "-p", fmt.Sprint(server.Pid()), "-e", "trace=" + calls, "-e", "inject=" + calls + ":" + fault}
	d.must(p.Spawn(nil, append(args, options...)...))
	d.must(p.Await(func() error {
		if !strings.Contains(p.Log(), "attached") {
			return errors.New("strace has not attached")
		}
		return nil
	}))
	p.ExitExpected = true
	return p
}
