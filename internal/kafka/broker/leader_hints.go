package broker

import (
	"encoding/binary"
	"slices"

	"github.com/kalda/kalda/internal/kafka/wire"
)

// What tells a client that asked the wrong node where to go (KIP-951).

// leaderOf returns a partition's leader, or -1. It finds the topic by id or, if id is zero, by name.
//
// A replica resigns before the image that says so is published. That image must already count here: a client
// follows a hint at once only if it has a later epoch, and otherwise backs off.
func (b *Broker) leaderOf(topic string, id [16]byte, n int32) (leader, epoch int32) {
	img := b.newest.Load()
	t := img.TopicByID(id)
	if id == [16]byte{} {
		t = img.Topic(topic)
	}
	if t == nil || n < 0 || int(n) >= len(t.Partitions) {
		return -1, -1
	}
	state := t.Partitions[n]
	// In ZooKeeper mode, a replica hears of its new role before the image does.
	if p := b.host.Table().TopicByID(t.ID).Partition(n); p != nil && p.Role().LeaderEpoch > state.LeaderEpoch {
		state = p.Role().Partition
	}
	return int32(state.Leader), state.LeaderEpoch
}

// appendLeaderTag appends a tagged field with a leader and its epoch.
func appendLeaderTag(b []byte, tag byte, leader, epoch int32) []byte {
	b = append(b, tag, 9)
	b = append32(b, leader)
	b = append32(b, epoch)
	return append(b, 0)
}

// appendEndpoints appends the tagged fields of a response that tells where nodes are.
func (b *Broker) appendEndpoints(dst []byte, conn *wire.Conn, ids []int32) []byte {
	list := b.appendNodes(nil, conn, ids)
	if len(list) == 1 {
		return append(dst, 0)
	}
	dst = append(dst, 1, 0)
	dst = binary.AppendUvarint(dst, uint64(len(list)))
	return append(dst, list...)
}

// appendNodes appends the list of those of the nodes that there are.
func (b *Broker) appendNodes(dst []byte, conn *wire.Conn, ids []int32) []byte {
	var body []byte
	n := 0
	for _, k := range b.nodes(b.newest.Load(), conn, false) {
		if !slices.Contains(ids, int32(k.id)) {
			continue
		}
		n++
		body = append32(body, int32(k.id))
		body = appendString(body, k.host, true)
		body = append32(body, k.port)
		rack := ""
		if k.rack != nil {
			rack = *k.rack
		}
		body = appendText(body, rack, true)
		body = append(body, 0)
	}
	return append(appendCount(dst, n, true), body...)
}
