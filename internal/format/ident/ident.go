// Package ident has the two ways in which Kafka identifies a partition: by its topic's name, and by its
// topic's id.
//
// A struct that embeds TopicPartition takes on its String method, so %v prints none of its other fields.
package ident

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/format/record"
)

// TopicPartition identifies a partition by its topic's name and its number.
type TopicPartition struct {
	Topic     string
	Partition int32
}

// String returns the name that Kafka prints, such as "orders-0".
func (tp TopicPartition) String() string { return tp.Topic + "-" + strconv.Itoa(int(tp.Partition)) }

// Compare orders by topic, and then by number.
func (tp TopicPartition) Compare(other TopicPartition) int {
	return cmp.Or(strings.Compare(tp.Topic, other.Topic), cmp.Compare(tp.Partition, other.Partition))
}

// TopicIDPartition identifies a partition by its topic's id and its number. Unlike a TopicPartition, it does
// not match a partition of a later topic with the same name.
type TopicIDPartition struct {
	TopicID   record.UUID
	Partition int32
}
