package group

import (
	"fmt"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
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

// ShareBeat is the reply to ShareHeartbeat.
type ShareBeat struct {
	Code       kerr.Code
	Message    string
	Member     string
	Epoch      int32
	Interval   time.Duration
	Assignment []Partition // nil: unchanged
	// Begin is not for the member. The driver sends it to the share coordinator, and reports the result
	// with ShareBegun.
	Begin []ShareInit
}

// DescribeShare is a ShareGroupDescribe request for one group.
type DescribeShare struct{ Group string }

// ShareDescribed is the reply to DescribeShare.
type ShareDescribed struct {
	Code                   kerr.Code
	Message                string
	State                  string
	Epoch, AssignmentEpoch int32
	Members                []DescribedSharer
}

// DescribedSharer is one member of ShareDescribed.
type DescribedSharer struct {
	Member               string
	Rack                 *string
	Epoch                int32
	ClientID, ClientHost string
	Topics               []string
	Has                  []Partition
}

// ShareInit asks the share coordinator to initialize or reset the state of one share partition.
type ShareInit struct {
	Partition
	Epoch int32 // the group epoch, which becomes the state epoch
	Start int64 // the start offset; -1 lets the partition's leader choose it
}

// ShareBegun reports the share coordinator's results for the partitions that it was asked to
// initialize.
type ShareBegun struct {
	Group string
	Done  []Partition
	Not   []Partition // A later heartbeat may request these again.
}

// ShareStates asks for the initialized partitions of a share group.
type ShareStates struct{ Group string }

// ShareParts is the reply to ShareStates.
type ShareParts struct {
	Code  kerr.Code
	Parts []Partition
}

// AlterShare sets the start offsets of an empty share group. It creates the group if necessary.
type AlterShare struct {
	Group string
	Each  []ShareStart
	Image *meta.Image
}

// ShareStart is a partition's new start offset.
type ShareStart struct {
	TopicPartition
	Start int64
}

// ShareAltered is the reply to AlterShare. The offsets change only when the driver has sent
// ToInitialize to the share coordinator. It then reports the result with ShareBegun.
type ShareAltered struct {
	Code    kerr.Code
	Message string
	Each    []kerr.Code
	Begin   []ShareInit
}

// ForgetShare deletes an empty share group's state for the given topics.
type ForgetShare struct {
	Group  string
	Topics []string
	Image  *meta.Image
}

// ShareForgetting is the reply to ForgetShare. The driver sends StateToDelete to the share
// coordinator, and then reports the result with ShareForgotten.
type ShareForgetting struct {
	Code    kerr.Code
	Message string
	Each    []ShareTopicStatus
	Parts   []Partition
}

// ShareTopicStatus is the result for one topic.
type ShareTopicStatus struct {
	ID      UUID
	Code    kerr.Code
	Message string
}

// ShareForgotten reports the topics whose state the share coordinator has deleted.
type ShareForgotten struct {
	Group  string
	Topics []UUID
}

// shareInput is an input that concerns only share groups.
type shareInput interface {
	Input
	isShareInput()
}

func (*ShareHeartbeat) isShareInput() {}
func (*DescribeShare) isShareInput()  {}
func (*ShareBegun) isShareInput()     {}
func (*ShareStates) isShareInput()    {}
func (*AlterShare) isShareInput()     {}
func (*ForgetShare) isShareInput()    {}
func (*ShareForgotten) isShareInput() {}

func (c *Core) onShare(in shareInput) Output {
	switch in := in.(type) {
	case *ShareHeartbeat:
		return c.onShareHeartbeat(in)
	case *DescribeShare:
		return c.onDescribeShare(in)
	case *ShareBegun:
		return c.onShareStateInitialized(in)
	case *ShareStates:
		return c.onListSharePartitions(in)
	case *AlterShare:
		return c.onAlterShareOffsets(in)
	case *ForgetShare:
		return c.onDeleteShareOffsets(in)
	case *ShareForgotten:
		return c.onShareStateDeleted(in)
	}
	panic(fmt.Sprintf("group: unknown input %T", in))
}

func (*ShareBeat) output()       {}
func (*ShareDescribed) output()  {}
func (*ShareParts) output()      {}
func (*ShareAltered) output()    {}
func (*ShareForgetting) output() {}

// Reject implements Input.
func (*ShareHeartbeat) Reject(c kerr.Code) Output {
	return &ShareBeat{Code: mapMessageTooLarge(c)}
}

// Reject implements Input.
func (*DescribeShare) Reject(c kerr.Code) Output { return &ShareDescribed{Code: c} }

// Reject implements Input.
func (*ShareBegun) Reject(c kerr.Code) Output { return &Status{Code: mapMessageTooLarge(c)} }

// Reject implements Input.
func (*ShareStates) Reject(c kerr.Code) Output { return &ShareParts{Code: c} }

// Reject implements Input.
func (*AlterShare) Reject(c kerr.Code) Output {
	return &ShareAltered{Code: mapMessageTooLarge(c)}
}

// Reject implements Input.
func (*ForgetShare) Reject(c kerr.Code) Output {
	return &ShareForgetting{Code: mapMessageTooLarge(c)}
}

// Reject implements Input.
func (*ShareForgotten) Reject(c kerr.Code) Output { return &Status{Code: mapMessageTooLarge(c)} }
