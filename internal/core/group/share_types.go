package group

import (
	"fmt"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
)

// ShareHeartbeat is a ShareGroupHeartbeat request, with which a member joins a share group, renews its
// session, or leaves. A nil field is unchanged since the previous heartbeat.
type ShareHeartbeat struct {
	Group, Member        string
	Epoch                int32 // 0 joins, -1 leaves
	Rack                 *string
	ClientID, ClientHost string
	Topics               []string
	Image                *meta.Image
}

// ShareHeartbeatReply is the reply to ShareHeartbeat.
type ShareHeartbeatReply struct {
	Code       kerr.Code
	Message    string
	Member     string
	Epoch      int32
	Interval   time.Duration // the time until the member's next heartbeat
	Assignment []Partition   // nil: unchanged
	// ToInitialize is not for the member. The driver sends it to the share coordinator, and reports the result
	// with ShareStateInitialized.
	ToInitialize []ShareStateInit
	// ToVerify is like ToInitialize, but only for those partitions whose state the share coordinator has lost.
	ToVerify []ShareStateInit
}

// DescribeShare is a ShareGroupDescribe request for one group.
type DescribeShare struct{ Group string }

// ShareDescribed is the reply to DescribeShare.
type ShareDescribed struct {
	Code                   kerr.Code
	Message                string
	State                  string
	Epoch, AssignmentEpoch int32
	Members                []DescribedShareMember
}

// DescribedShareMember is one member of ShareDescribed.
type DescribedShareMember struct {
	Member               string
	Rack                 *string
	Epoch                int32
	ClientID, ClientHost string
	Topics               []string
	Assigned             []Partition
}

// ShareStateInit asks the share coordinator to initialize or reset the state of one share partition.
type ShareStateInit struct {
	Partition
	StateEpoch  int32 // the group epoch, which becomes the state epoch
	StartOffset int64 // the start offset; -1 lets the partition's leader choose it
}

// ShareStateInitialized reports the share coordinator's results for the partitions that it was asked to
// initialize.
type ShareStateInitialized struct {
	Group     string
	Succeeded []Partition
	Failed    []Partition // A later heartbeat may request these again.
}

// ListSharePartitions asks for the initialized partitions of a share group.
type ListSharePartitions struct{ Group string }

// ListSharePartitionsReply is the reply to ListSharePartitions.
type ListSharePartitionsReply struct {
	Code       kerr.Code
	Partitions []Partition
}

// AlterShareOffsets sets the start offsets of an empty share group. It creates the group if necessary.
type AlterShareOffsets struct {
	Group   string
	Offsets []ShareStartOffset
	Image   *meta.Image
}

// ShareStartOffset is a partition's new start offset.
type ShareStartOffset struct {
	ident.TopicPartition
	StartOffset int64
}

// AlterShareOffsetsReply is the reply to AlterShareOffsets. The offsets change only when the driver has sent
// ToInitialize to the share coordinator. The driver then reports the result with ShareStateInitialized.
type AlterShareOffsetsReply struct {
	Code         kerr.Code
	Message      string
	PerPartition []kerr.Code
	ToInitialize []ShareStateInit
}

// DeleteShareOffsets deletes an empty share group's state for the given topics.
type DeleteShareOffsets struct {
	Group  string
	Topics []string
	Image  *meta.Image
}

// DeleteShareOffsetsReply is the reply to DeleteShareOffsets. The driver sends StateToDelete to the share
// coordinator, and then reports the result with ShareStateDeleted.
type DeleteShareOffsetsReply struct {
	Code          kerr.Code
	Message       string
	PerTopic      []ShareTopicStatus
	StateToDelete []Partition
}

// ShareTopicStatus is the result of DeleteShareOffsets for one topic.
type ShareTopicStatus struct {
	ID      UUID
	Code    kerr.Code
	Message string
}

// ShareStateDeleted reports the topics whose state the share coordinator has deleted.
type ShareStateDeleted struct {
	Group  string
	Topics []UUID
}

// shareInput is an input that concerns only share groups.
type shareInput interface {
	Input
	isShareInput()
}

func (*ShareHeartbeat) isShareInput()        {}
func (*DescribeShare) isShareInput()         {}
func (*ShareStateInitialized) isShareInput() {}
func (*ListSharePartitions) isShareInput()   {}
func (*AlterShareOffsets) isShareInput()     {}
func (*DeleteShareOffsets) isShareInput()    {}
func (*ShareStateDeleted) isShareInput()     {}

func (c *Core) onShareInput(in shareInput) Output {
	switch in := in.(type) {
	case *ShareHeartbeat:
		return c.onShareHeartbeat(in)
	case *DescribeShare:
		return c.onDescribeShare(in)
	case *ShareStateInitialized:
		return c.onShareStateInitialized(in)
	case *ListSharePartitions:
		return c.onListSharePartitions(in)
	case *AlterShareOffsets:
		return c.onAlterShareOffsets(in)
	case *DeleteShareOffsets:
		return c.onDeleteShareOffsets(in)
	case *ShareStateDeleted:
		return c.onShareStateDeleted(in)
	}
	panic(fmt.Sprintf("group: unknown input %T", in))
}

func (*ShareHeartbeatReply) output()      {}
func (*ShareDescribed) output()           {}
func (*ListSharePartitionsReply) output() {}
func (*AlterShareOffsetsReply) output()   {}
func (*DeleteShareOffsetsReply) output()  {}

// Reject implements Input.
func (*ShareHeartbeat) Reject(c kerr.Code) Output {
	return &ShareHeartbeatReply{Code: mapMessageTooLarge(c)}
}

// Reject implements Input.
func (*DescribeShare) Reject(c kerr.Code) Output { return &ShareDescribed{Code: c} }

// Reject implements Input.
func (*ShareStateInitialized) Reject(c kerr.Code) Output { return &Status{Code: mapMessageTooLarge(c)} }

// Reject implements Input.
func (*ListSharePartitions) Reject(c kerr.Code) Output { return &ListSharePartitionsReply{Code: c} }

// Reject implements Input.
func (*AlterShareOffsets) Reject(c kerr.Code) Output {
	return &AlterShareOffsetsReply{Code: mapMessageTooLarge(c)}
}

// Reject implements Input.
func (*DeleteShareOffsets) Reject(c kerr.Code) Output {
	return &DeleteShareOffsetsReply{Code: mapMessageTooLarge(c)}
}

// Reject implements Input.
func (*ShareStateDeleted) Reject(c kerr.Code) Output { return &Status{Code: mapMessageTooLarge(c)} }
