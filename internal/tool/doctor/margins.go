package doctor

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/query/healthquery"
)

// checkOwnUser reports a node that would log in to the others as a user without a node's rights. It assumes
// that they have this node's settings and ACLs, so the finding is only about a margin.
func (x *examination) checkOwnUser() {
	if x.security == nil || !x.cfg.HasAuthorizer() || x.cfg.ZooKeeper != nil || x.isSingleNode() {
		return
	}
	listeners := []string{x.cfg.ControllerListenerNames[0]}
	if x.cfg.Broker {
		listeners = append(listeners, x.cfg.InterBrokerListener)
	}
	acls := x.ownImage().ACLIndex()
	for _, listener := range listeners {
		user, err := x.security.PredictOwnUser(listener)
		if err != nil || user == "" || authorizer.IsNodeUser(x.cfg, acls, user) {
			continue
		}
		f := newFinding(Warning, "security", x.keyLocation("listener "+listener),
			"this node logs in as User:"+user+", who is not in super.users, and has no known ACL for ClusterAction from every host",
			"Give it the certificate or the login of a node, or add that user to super.users on all nodes.")
		f.Uncounted = !x.options.Strict
		x.Findings = append(x.Findings, f)
	}
}

// checkHeartbeat compares the file with the controllers that have answered. With a bootstrap server,
// checkCluster does that.
func (x *examination) checkHeartbeat(ctx context.Context) {
	if x.options.Bootstrap != "" || x.cfg.ZooKeeper != nil || !x.cfg.Broker {
		return
	}
	var reports []*health.Report
	for _, addr := range x.liveControllers {
		if r := healthquery.ControllerReport(ctx, controllerAt{x, addr}); r != nil {
			reports = append(reports, r)
		}
	}
	settings := healthquery.SettingsOf(x.cfg, config.Dynamic{})
	file := health.File{Node: meta.NodeID(x.cfg.NodeID), Settings: settings}
	x.addHealth(file.HeartbeatFindings(reports)...)
}

type controllerAt struct {
	x    *examination
	addr string
}

// Request implements kmsg.Requestor.
func (c controllerAt) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return c.x.sendRequest(ctx, c.x.controllerNetwork(), c.addr, req)
}
