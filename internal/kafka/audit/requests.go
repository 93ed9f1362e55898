package audit

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// describer reports the changes that a request asked for, each with its result.
type describer func(*report, kmsg.Request, kmsg.Response)

func typed[Q kmsg.Request, R kmsg.Response](describe func(*report, Q, R)) describer {
	return func(r *report, req kmsg.Request, resp kmsg.Response) { describe(r, req.(Q), resp.(R)) }
}

// describers has the APIs that make administrative changes. TestEveryAPIIsClassified lists the others.
var describers = map[kmsg.Key]describer{
	kmsg.CreateTopics:              typed(createTopics),
	kmsg.DeleteTopics:              typed(deleteTopics),
	kmsg.CreatePartitions:          typed(createPartitions),
	kmsg.DeleteRecords:             typed(deleteRecords),
	kmsg.AlterPartitionAssignments: typed(reassign),
	kmsg.AlterReplicaLogDirs:       typed(moveReplicas),
	kmsg.ElectLeaders:              typed(electLeaders),

	kmsg.AlterConfigs:            typed(replaceConfigs),
	kmsg.IncrementalAlterConfigs: typed(alterConfigs),
	kmsg.UpdateFeatures:          typed(updateFeatures),
	kmsg.UnregisterBroker:        typed(unregisterBroker),
	kmsg.UnregisterController:    typed(unregisterController),
	kmsg.AddRaftVoter:            typed(addVoter),
	kmsg.RemoveRaftVoter:         typed(removeVoter),

	kmsg.CreateACLs:                typed(createACLs),
	kmsg.DeleteACLs:                typed(deleteACLs),
	kmsg.AlterClientQuotas:         typed(alterQuotas),
	kmsg.AlterUserSCRAMCredentials: typed(alterLogins),
	kmsg.CreateDelegationToken:     typed(createToken),
	kmsg.RenewDelegationToken:      typed(renewToken),
	kmsg.ExpireDelegationToken:     typed(expireToken),

	kmsg.DeleteGroups:            typed(deleteGroups),
	kmsg.OffsetDelete:            typed(deleteOffsets),
	kmsg.AlterShareGroupOffsets:  typed(alterShareOffsets),
	kmsg.DeleteShareGroupOffsets: typed(deleteShareOffsets),

	// Applications and brokers send these too; see isRoutine.
	kmsg.OffsetCommit:    typed(resetOffsets),
	kmsg.LeaveGroup:      typed(removeMembers),
	kmsg.InitProducerID:  typed(fenceProducer),
	kmsg.WriteTxnMarkers: typed(writeMarkers),
}

// Observe is the wire.Auditor of every listener.
func (t *Trail) Observe(r *wire.Request, req kmsg.Request) func(kmsg.Response) {
	if t == nil || describers[kmsg.Key(req.Key())] == nil || isRoutine(r, req) {
		return nil
	}
	from := authorizer.OriginOf(r)
	if r.Conn.OnBehalfOf() != nil {
		from.Listener = "console"
	}
	finish := t.Begin(from, req)
	commit, isCommit := req.(*kmsg.OffsetCommitRequest)
	if !isCommit {
		return finish
	}
	commits := commitsOf(r.Conn)
	return func(resp kmsg.Response) {
		finish(resp)
		commits.note(commit.Group, r.Received, resp.(*kmsg.OffsetCommitResponse))
	}
}

// Begin returns the function that logs the changes of a request, given its response.
func (t *Trail) Begin(from authorizer.Origin, req kmsg.Request) (finish func(kmsg.Response)) {
	describe := describers[kmsg.Key(req.Key())]
	if t == nil || describe == nil || onlyValidates(req) {
		return func(kmsg.Response) {}
	}
	// Handlers remove the parts of a request that they answer themselves, so it is copied.
	original := kmsg.RequestForKey(req.Key())
	original.SetVersion(req.GetVersion())
	encoded := req.AppendTo(nil)
	return func(resp kmsg.Response) {
		_ = original.ReadFrom(encoded) // The same codec has written it.
		r := t.newReport(from, kmsg.NameForKey(original.Key()), t.Record)
		describe(r, original, resp)
		r.flush()
	}
}

// RecordAutoCreation logs a CreateTopics request that a broker has made for a client. Clients ask for a
// missing topic many times a second, so the failures have a lower limit of their own.
func (t *Trail) RecordAutoCreation(from authorizer.Origin, req kmsg.Request, resp kmsg.Response) {
	if t == nil || from.Internal {
		return
	}
	r := t.newReport(from, "AutoCreateTopics", func(e Entry) {
		if e.Result == Refused {
			t.retriesLog.Info(message, e.fields()...)
		} else {
			t.Record(e)
		}
	})
	describers[kmsg.CreateTopics](r, req, resp)
}

func onlyValidates(req kmsg.Request) bool {
	switch q := req.(type) {
	case *kmsg.CreateTopicsRequest:
		return q.ValidateOnly
	case *kmsg.CreatePartitionsRequest:
		return q.ValidateOnly
	case *kmsg.AlterConfigsRequest:
		return q.ValidateOnly
	case *kmsg.IncrementalAlterConfigsRequest:
		return q.ValidateOnly
	case *kmsg.AlterClientQuotasRequest:
		return q.ValidateOnly
	case *kmsg.UpdateFeaturesRequest:
		return q.ValidateOnly
	}
	return false
}
