package healthquery

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/tags"
)

// Question is the field tags.Health of a request. By default it asks for the node's report.
type Question struct {
	ControlPlane bool `json:",omitempty"`
	Diagnostics  bool `json:",omitempty"` // needs Alter on the cluster

	CallBack *CallBack `json:",omitempty"`
	// ConnectionsOf asks a broker only to fetch the number of connections from another.
	ConnectionsOf *meta.NodeID `json:",omitempty"`
}

// Answer is the field tags.Health of a response.
type Answer struct {
	Report *health.Report
	health.ControlPlane
	CalledBack *CalledBack `json:",omitempty"`

	Connections *health.ConnectionCount `json:",omitempty"` // answers ConnectionsOf

	// The diagnostics, or the reason why there are none.
	Metrics, Stacks, Refusal string `json:",omitempty"`
}

// Respond answers the question in a request's tags, if there is one.
func Respond(request, response *kmsg.Tags, answer func(Question) Answer) (asked bool) {
	var q Question
	if !tags.GetJSON(request, tags.Health, &q) {
		return false
	}
	tags.SetJSON(response, tags.Health, answer(q))
	return true
}

// Ask puts a question to a broker. One that does not know the field leaves the answer empty, but still lists
// its log directories.
func Ask(ctx context.Context, broker kmsg.Requestor, q Question) (a Answer, dirs []health.Disk, err error) {
	req := &kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{}} // Null would mean all.
	tags.SetJSON(&req.UnknownTags, tags.Health, q)
	resp, err := req.RequestWith(ctx, broker)
	switch {
	case err != nil:
		return a, nil, err
	case resp.ErrorCode != 0:
		return a, nil, kerr.FromWire(resp.ErrorCode)
	case len(resp.Dirs) == 0: // Before version 3, the response has no error code.
		return a, nil, kerr.ClusterAuthorizationFailed
	}
	for _, d := range resp.Dirs {
		dirs = append(dirs, health.Disk{
			Path: d.Dir, Total: d.TotalBytes, Free: d.UsableBytes, Offline: d.ErrorCode != 0,
		})
	}
	return answerIn(&resp.UnknownTags), dirs, nil
}

func answerIn(fields *kmsg.Tags) (a Answer) {
	if !tags.GetJSON(fields, tags.Health, &a) {
		return Answer{}
	}
	return a
}
