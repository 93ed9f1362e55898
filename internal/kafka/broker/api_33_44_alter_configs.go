package broker

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/broker/dynconfig"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// serveAlterConfigs replaces a resource's configs as a whole: a key that is not given is reset. The changes
// that this broker does not reject are forwarded to the controller.
func (b *Broker) serveAlterConfigs(r *wire.Request, req *kmsg.AlterConfigsRequest) {
	changes := make([]dynconfig.Change, len(req.Resources))
	for i := range req.Resources {
		q := &req.Resources[i]
		c := &changes[i]
		c.Kind, c.Name, c.ReplacesAll = q.ResourceType, q.ResourceName, true
		for _, k := range q.Configs {
			c.Keys = append(c.Keys,
				dynconfig.KeyChange{Name: k.Name, Op: kmsg.IncrementalAlterConfigOpSet, Value: k.Value})
		}
		if c.Kind == kmsg.ConfigResourceTypeBrokerLogger {
			c.Reject(kerr.InvalidRequest, "Unexpected resource type BROKER_LOGGER.")
		}
	}
	b.settings.DecideLocalChanges(b.permissions(r), changes, req.ValidateOnly)
	req.Resources = undecided(req.Resources, changes)
	b.forwardConfigChanges(r, req, changes, func(resp *kmsg.AlterConfigsResponse) { r.Reply(resp) })
}

// serveIncrementalAlterConfigs changes individual keys. This broker applies log levels itself, and forwards
// the other valid changes to the controller.
func (b *Broker) serveIncrementalAlterConfigs(r *wire.Request, req *kmsg.IncrementalAlterConfigsRequest) {
	if !b.admitForwarding(r, req) {
		return
	}
	changes := convertAll(req.Resources, dynconfig.IncrementalChange)
	b.settings.DecideLocalChanges(b.permissions(r), changes, req.ValidateOnly)
	req.Resources = undecided(req.Resources, changes)
	b.forwardConfigChanges(r, req, changes, func(resp *kmsg.AlterConfigsResponse) {
		out := &kmsg.IncrementalAlterConfigsResponse{ThrottleMillis: resp.ThrottleMillis}
		for _, row := range resp.Resources {
			out.Resources = append(out.Resources, kmsg.IncrementalAlterConfigsResponseResource(row))
		}
		r.Reply(out)
	})
}

// undecided returns the resources whose changes are left to the controller.
func undecided[R any](resources []R, changes []dynconfig.Change) (left []R) {
	for i := range changes {
		if !changes[i].Decided {
			left = append(left, resources[i])
		}
	}
	return left
}

// forwardConfigChanges sends req to the controller unless all changes are decided, and then calls reply with
// the outcome of each change.
func (b *Broker) forwardConfigChanges(
	r *wire.Request, req kmsg.Request, changes []dynconfig.Change, reply func(*kmsg.AlterConfigsResponse),
) {
	answer := func(resp kmsg.Response) {
		out := kmsg.NewPtrAlterConfigsResponse()
		switch resp := resp.(type) {
		case *kmsg.AlterConfigsResponse:
			out.ThrottleMillis = resp.ThrottleMillis
			for _, a := range resp.Resources {
				dynconfig.RecordResult(changes, a.ResourceType, a.ResourceName, a.ErrorCode, a.ErrorMessage)
			}
		case *kmsg.IncrementalAlterConfigsResponse:
			out.ThrottleMillis = resp.ThrottleMillis
			for _, a := range resp.Resources {
				dynconfig.RecordResult(changes, a.ResourceType, a.ResourceName, a.ErrorCode, a.ErrorMessage)
			}
		}
		for i := range changes {
			row := kmsg.AlterConfigsResponseResource{ResourceType: changes[i].Kind, ResourceName: changes[i].Name}
			row.ErrorCode, row.ErrorMessage = changes[i].Outcome()
			out.Resources = append(out.Resources, row)
		}
		reply(out)
	}
	if !slices.ContainsFunc(changes, func(c dynconfig.Change) bool { return !c.Decided }) {
		answer(nil)
		return
	}
	b.cfg.Forward.Forward(req, authorizer.OriginOf(r), answer)
}
