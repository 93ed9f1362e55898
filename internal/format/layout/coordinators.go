package layout

import (
	"encoding/binary"
	"strconv"
)

// OffsetTypes are the record types of __consumer_offsets by their keys' versions.
func OffsetTypes() []string {
	return []string{
		"LegacyOffsetCommit", "OffsetCommit", "GroupMetadata", "ConsumerGroupMetadata",
		"ConsumerGroupPartitionMetadata", "ConsumerGroupMemberMetadata", "ConsumerGroupTargetAssignmentMetadata",
		"ConsumerGroupTargetAssignmentMember", "ConsumerGroupCurrentMemberAssignment", "",
		"ShareGroupMemberMetadata", "ShareGroupMetadata", "ShareGroupTargetAssignmentMetadata",
		"ShareGroupTargetAssignmentMember", "ShareGroupCurrentMemberAssignment", "ShareGroupStatePartitionMetadata",
		"ConsumerGroupRegularExpression", "StreamsGroupMetadata", "", "StreamsGroupMemberMetadata",
		"StreamsGroupTargetAssignmentMetadata", "StreamsGroupTargetAssignmentMember",
		"StreamsGroupCurrentMemberAssignment", "StreamsGroupTopology",
	}
}

// TransactionTypes are the record types of __transaction_state.
func TransactionTypes() []string { return []string{"TransactionLog"} }

// ShareTypes are the record types of __share_group_state.
func ShareTypes() []string { return []string{"ShareSnapshot", "ShareUpdate"} }

// OffsetValues shows what members of a consumer group subscribe to and are assigned.
func OffsetValues(key, value []byte) Values {
	if len(key) < 2 || binary.BigEndian.Uint16(key) != 2 {
		return nil
	}
	l := Find("GroupMetadataValue")
	isConsumer := false
	if len(value) > 2 {
		_, _, _ = l.JSON(nil, value[2:], int16(binary.BigEndian.Uint16(value)), Values{
			"/protocolType": func(raw []byte) ([]byte, bool) {
				isConsumer = string(raw) == "consumer"
				return nil, false
			},
		})
	}
	if !isConsumer {
		return nil
	}
	protocol := func(name string) func([]byte) ([]byte, bool) {
		return func(raw []byte) ([]byte, bool) {
			if len(raw) < 2 {
				return nil, false
			}
			l := Find(name)
			version := min(int16(binary.BigEndian.Uint16(raw)), l.High)
			json, _, err := l.JSON(nil, raw[2:], version, nil)
			return json, err == nil
		}
	}
	return Values{
		"/members/subscription": protocol("ConsumerProtocolSubscription"),
		"/members/assignment":   protocol("ConsumerProtocolAssignment"),
	}
}

// TransactionValues shows a transaction's status by its name.
func TransactionValues() Values {
	states := []string{
		"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort",
		"Dead", "PrepareEpochFence",
	}
	return Values{
		"/transactionStatus": func(raw []byte) ([]byte, bool) {
			if int(raw[0]) >= len(states) {
				return nil, false
			}
			return strconv.AppendQuote(nil, states[raw[0]]), true
		},
	}
}
