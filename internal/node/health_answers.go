package node

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/access"
	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/query/healthquery"
)

// maxDiagnosticBytes bounds the metrics, and the stacks, in one answer.
const maxDiagnosticBytes = 16 << 20

// answerAsBroker answers tags.Health for a user who may describe the cluster. That permission also lets
// DescribeLogDirs and ListGroups name every topic and group, and DescribeAcls name users and hosts.
func (n *Node) answerAsBroker(user authorizer.Session, request, response *kmsg.Tags) {
	healthquery.Respond(request, response, func(q healthquery.Question) healthquery.Answer {
		if q.ConnectionsOf != nil {
			return healthquery.Answer{Connections: n.connectionsOf(*q.ConnectionsOf)}
		}
		if q.CallBack != nil {
			return n.answerCallBack(q.CallBack)
		}
		a := healthquery.Answer{Report: n.report()}
		if q.ControlPlane {
			a.ControlPlane = n.source.controlPlane(n.running)
		} else { // The caller would not wait for both.
			a.Report.BrokenLinks = n.brokenLinks()
		}
		if q.Diagnostics {
			n.addDiagnostics(&a, user)
		}
		return visibleTo(user, a)
	})
}

// answerAsController answers tags.Health without the control plane and the diagnostics.
func (n *Node) answerAsController(user authorizer.Session, request, response *kmsg.Tags) (asked bool) {
	return healthquery.Respond(request, response, func(q healthquery.Question) healthquery.Answer {
		if q.CallBack != nil {
			return n.answerCallBack(q.CallBack)
		}
		return visibleTo(user, healthquery.Answer{Report: n.report()})
	})
}

// visibleTo removes the nodes' settings from an answer, unless the user may read them or is a node.
func visibleTo(user authorizer.Session, a healthquery.Answer) healthquery.Answer {
	may := func(op acl.Operation) bool { return user.Allows(op, acl.Cluster, acl.ClusterName) }
	if may(acl.DescribeConfigs) || may(acl.ClusterAction) {
		return a
	}
	a.Report.WithholdSettings()
	for _, c := range a.Controllers {
		if c.Report != nil {
			c.Report.WithholdSettings()
		}
	}
	return a
}

func (n *Node) addDiagnostics(a *healthquery.Answer, user authorizer.Session) {
	if !user.Allows(acl.Alter, acl.Cluster, acl.ClusterName) {
		a.Refusal = "they need the Alter permission on the cluster"
		return
	}
	if n.diagnosing.Swap(true) {
		a.Refusal = "the broker is collecting them for another client"
		return
	}
	defer n.diagnosing.Store(false)
	var metrics, stacks boundedText
	obs.WriteStacks(&stacks)
	n.queries() // It registers the metrics of a node without an HTTP listener.
	// As in a scrape, an invalid series is left out.
	_ = n.reg.WriteFor(access.NewContext(n.running, &access.User{Kafka: &user}), &metrics)
	a.Metrics, a.Stacks = metrics.text.String(), stacks.text.String()
}

// boundedText keeps about maxDiagnosticBytes, and marks where it cuts the rest.
type boundedText struct{ text strings.Builder }

func (b *boundedText) Write(p []byte) (int, error) {
	if b.text.Len() < maxDiagnosticBytes {
		b.text.Write(p)
		if b.text.Len() >= maxDiagnosticBytes {
			b.text.WriteString("\n# The rest is cut.\n")
		}
	}
	return len(p), nil
}
