package explorer

import (
	"cmp"
	"context"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/transfer/mirror"
	"github.com/kalda/kalda/internal/transport/memnet"
)

// toolHosts run the commands of kalda mirror, each one at a time.
var toolHosts = []string{"copier1", "copier2", "operator1", "operator2"}

// checkerHost runs the commands of the checks. No fault aims at it.
const checkerHost = "checker"

// command is one of the functions behind kalda mirror.
type command func(context.Context, mirror.Config) (mirror.Report, error)

// tool is one process of kalda mirror.
type tool struct {
	networks  []*memnet.Host // its host in each cluster's network
	terminate context.CancelFunc
	exited    chan struct{}
	report    mirror.Report // report and err are set before exited closes
	err       error
}

func (t *tool) running() bool {
	if t == nil {
		return false
	}
	select {
	case <-t.exited:
		return false
	default:
		return true
	}
}

// kill takes the networks first, so nothing that the process does on its way out has an effect.
func (t *tool) kill() {
	for _, host := range t.networks {
		host.Kill()
	}
	t.terminate()
}

// launch starts a command in the background, and kills the host's previous one.
func (m *mirrorRun) launch(host string, run command, config mirror.Config) *tool {
	m.killTool(host)
	ctx, terminate := context.WithCancel(m.source.ctx)
	t := &tool{terminate: terminate, exited: make(chan struct{})}
	m.tools[host] = t
	config.Source, config.Destination = t.connect(m.source, host), t.connect(m.destination, host)
	config.ReplicationFactor = int16(m.replicas)
	config.Topics = func(name string) bool { return slices.Contains(m.topics, name) }
	config.Groups = func(name string) bool { return name != lastGroup } // Both sides' checks use that one.
	config.Notice = func(text string) {
		m.destination.cluster.Logf("%s: %s", host, text)
		m.copies.noticed(text)
	}
	m.source.working.Go(func() {
		defer close(t.exited)
		t.report, t.err = run(ctx, config)
		m.destination.cluster.Logf("%s: exits with %v: %+v", host, t.err, t.report)
	})
	return t
}

// connect returns the options with which the process reaches one cluster.
func (t *tool) connect(r *run, name string) []kgo.Opt {
	host := r.cluster.Net.Host(name)
	t.networks = append(t.networks, host)
	var seeds []string
	for _, n := range r.brokers() {
		seeds = append(seeds, addrUnder(n, directName(n)))
	}
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		clock.Sleep(ctx.Done(), 2*time.Millisecond) // Instant refusals would stop the virtual clock.
		return host.Dial(ctx, addr)
	}
	return []kgo.Opt{kgo.SeedBrokers(seeds...), kgo.Dialer(dial), kgo.DisableClientMetrics()}
}

// execute runs a command to its end. It returns nil after a violation.
func (m *mirrorRun) execute(name string, run command) *tool {
	t := m.launch(checkerHost, run, mirror.Config{})
	if !m.source.waitUntil(4*recoveryLimit, func() bool { return !t.running() }) {
		m.destination.history.report(mirrorStalls, "%s does not end", name)
		return nil
	}
	return t
}

// startCopier starts kalda mirror. With accept=1, it accepts the gaps of topics that are not compacted.
func (m *mirrorRun) startCopier(s Step) {
	config := mirror.Config{Once: s.Number("once") > 0, Interval: s.Duration("interval")}
	if s.Number("accept") > 0 {
		config.AcceptGap = func(topic string) bool { return m.source.policy(topic) != "compact" }
	}
	m.launch(cmp.Or(s.Text("host"), "copier1"), mirror.Run, config)
	if m.tools["copier1"].running() && m.tools["copier2"].running() {
		m.source.history.count(twoCopiers)
	}
}

// interrupt ends a process as SIGKILL does, or as SIGTERM does with signal=term.
func (m *mirrorRun) interrupt(s Step) {
	host := cmp.Or(s.Text("host"), "copier1")
	if !m.tools[host].running() {
		return
	}
	m.source.history.count("mirror: " + host + " interrupted")
	if m.anySetting("sealed") {
		m.source.history.count(sealInterrupted)
	}
	if s.Text("signal") == "term" {
		m.tools[host].terminate()
	} else {
		m.killTool(host)
	}
}

func (m *mirrorRun) killTool(host string) {
	if t := m.tools[host]; t != nil {
		t.kill()
		delete(m.tools, host)
	}
}

func (m *mirrorRun) killTools() {
	for _, host := range toolHosts {
		m.killTool(host)
	}
}
