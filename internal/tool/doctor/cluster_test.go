package doctor

import (
	"context"
	"crypto/tls"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/query/healthquery"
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
