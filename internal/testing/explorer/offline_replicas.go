package explorer

import (
	"strings"

	"github.com/kalda/kalda/internal/testing/clustertest"
)

// resolveOfflineReplicas reports a node that keeps replicas offline without a reason. If its files were
// tampered with, the operator ends it and accepts the loss, so that it can be started again.
func (r *run) resolveOfflineReplicas(n *clustertest.Node) {
	server, m := n.Server(), r.machines[n]
	if server == nil || m.down || r.triggers.crashing(n) {
		return
	}
	offline := server.OfflineReplicas()
	if len(offline) == 0 {
		return
	}
	if !m.mayRefuse {
		r.history.report(nodeFailed, "%s keeps %v offline", n.Host, offline)
	}
	r.history.count("replica kept offline")
	r.killNodes(step("kill"), n)
	n.AcceptLosses()
}

// acceptLostSegments does what a node asks of the operator if a fault has removed the only copy of a segment,
// such as an uncommitted one. It excuses no loss.
func (r *run) acceptLostSegments() {
	for _, n := range r.loss.damaged {
		if r.unhealthy() == nil || !strings.Contains(n.Log(), `file does not exist" reason="no other replica has`) {
			continue
		}
		r.history.count("lost segment accepted")
		r.killNodes(step("kill"), n)
		n.AcceptLosses()
		r.awaitHealthy()
	}
}
