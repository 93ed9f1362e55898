package doctor

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/node"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/query/healthquery"
	"github.com/kalda/kalda/internal/transport/porttest"
)

// newClusterExamination returns an examination of a healthy node, to which a test passes the cluster's
// responses.
func newClusterExamination(t *testing.T) (*testNode, *examination) {
	t.Helper()
	p := newHealthyNode(t)
	p.saveConfig()
	p.options.Bootstrap = "10.0.0.1:40011"
	x := &examination{options: &p.options, host: &p.host, lockedDirs: map[string]int{}, clusterID: "c"}
	x.loadConfig(t.Context())
	return p, x
}

func oneBroker() *health.Cluster { return &health.Cluster{ID: "c", Brokers: []*health.Broker{{ID: 1}}} }

func TestEveryClusterProblemIsFound(t *testing.T) {
	ctx := t.Context()
	for name, c := range map[string]struct {
		examine func(p *testNode, x *examination)
		s       Severity
		panicOn string
		what    string
	}{
		"an unreachable bootstrap server": {func(p *testNode, x *examination) {
			p.host.TryDial = func(context.Context, string) error { return syscall.ECONNREFUSED }
			x.checkCluster(ctx)
		}, Error, "cluster", "bootstrap server: connection refused"},
		"another cluster": {func(_ *testNode, x *examination) {
			x.clusterID = "d"
			x.checkMembership(oneBroker())
		}, Error, "cluster", "this node's data has d"},
		"a running node that is not a live broker": {func(_ *testNode, x *examination) {
			x.lockedDirs["/d"], x.cfg.NodeID = 1, 5
			x.checkMembership(oneBroker())
		}, Error, "cluster", "is not among"},
		"too few brokers for the default replication factor": {func(p *testNode, x *examination) {
			p.conf["default.replication.factor"] = "3"
			p.saveConfig()
			x.loadConfig(t.Context())
			x.checkEnoughBrokers(oneBroker())
		}, Error, "replication", "has only 1 brokers"},
		"too few brokers for an internal topic": {func(p *testNode, x *examination) {
			p.conf["offsets.topic.replication.factor"] = "3"
			p.saveConfig()
			x.loadConfig(t.Context())
			x.checkEnoughBrokers(oneBroker())
		}, Warning, "replication", "internal topic"},
		"a dynamic override": {func(p *testNode, x *examination) {
			p.conf["log.retention.ms"] = "1000"
			p.saveConfig()
			x.loadConfig(t.Context())
			x.checkDynamicOverrides([]healthquery.Setting{
				{Name: "log.retention.ms", Value: new("2000"), Source: kmsg.ConfigSourceDynamicBrokerConfig},
			})
		}, Info, "config", "the file's value 1000"},
		"a clock that differs": {func(p *testNode, x *examination) {
			p.host.HTTPDate = func(context.Context, string, *tls.Config) (time.Time, error) {
				return time.Now().Add(time.Hour), nil
			}
			x.cfg.HTTPListener = ":40013"
			x.checkBrokerClock(ctx, p.options.Bootstrap)
		}, Warning, "clock", "differ by 1h"},
	} {
		t.Run(name, func(t *testing.T) {
			p, x := newClusterExamination(t)
			c.examine(p, x)
			if !x.has(c.s, c.panicOn, c.what, "") {
				t.Errorf("not found; found %+v", x.Findings)
			}
		})
	}
}

// The doctor checks a real node while it is running.
func TestARunningNode(t *testing.T) {
	ctl := porttest.Port(t)
	overrides := []string{
		fmt.Sprintf("listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:%d", ctl),
		fmt.Sprintf("controller.quorum.voters=1@127.0.0.1:%d", ctl), "kalda.http.listener=127.0.0.1:0",
		"offsets.topic.num.partitions=1", "log.dirs=" + t.TempDir(),
	}
	cfg, _, err := config.BuiltIn("data", overrides)
	if err != nil {
		t.Fatal(err)
	}
	log := new(bytes.Buffer)
	n, err := node.Start(t.Context(), node.Options{Config: cfg, Logs: obs.NewLogs(log, 0)})
	if err != nil {
		t.Fatalf("%v\n%s", err, log)
	}
	defer func() {
		if err := n.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	}()
	h := *LocalHost()
	// A process does not see its own locks as held, and the node runs in this process.
	h.LockHolder = func(string) (int, bool, error) { return 7, true, nil }
	h.CommandLine = func(int) string { return "kalda server" }
	r := Run(t.Context(), &Options{
		Overrides: overrides, CheckLocalNode: true,
		Bootstrap: n.Addr("PLAINTEXT").String(), Host: &h,
	})
	if r.has(Error, "", "", "") || r.has(Warning, "cluster", "", "") ||
		!r.has(Info, "data", "a node is running", "") {
		t.Errorf("%+v", r.Findings)
	}
	if !strings.Contains(strings.Join(r.Checked, "\n"), "1 brokers") {
		t.Errorf("%q", r.Checked)
	}
}
