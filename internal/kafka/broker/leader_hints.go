package broker

import (
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/kalda/kalda/internal/kafka/wire"
	"github.com/kalda/kalda/internal/kafka/wirecodec"
)

// leaderOf returns a partition's leader, or -1, for the hint that redirects a client which asked the wrong
// broker (KIP-951). It finds the topic by id or, if id is zero, by name.
//
// A replica resigns before the image that says so is published. That image must already count here: a client
// follows a hint at once only if it has a later epoch, and otherwise backs off.
func (b *Broker) leaderOf(topic string, id [16]byte, n int32) (leader, epoch int32) {
	img := b.newestImage.Load()
	t := img.TopicByID(id)
	if id == [16]byte{} {
		t = img.Topic(topic)
	}
	if t == nil || n < 0 || int(n) >= len(t.Partitions) {
		return -1, -1
	}
	state := t.Partitions[n]
	// In ZooKeeper mode, a replica learns its new role before the image is updated.
	if p := b.host.Table().TopicByID(t.ID).Partition(n); p != nil && p.Role().LeaderEpoch > state.LeaderEpoch {
		state = p.Role().Partition
	}
	return int32(state.Leader), state.LeaderEpoch
}

// appendLeaderTag appends a tagged field with a leader and its epoch.
func appendLeaderTag(b []byte, tag byte, leader, epoch int32) []byte {
	b = append(b, tag, 9)
	b = kbin.AppendInt32(b, leader)
	b = kbin.AppendInt32(b, epoch)
	return append(b, 0)
}

// appendEndpointsTag appends a response's tagged fields: NodeEndpoints with the given brokers, if any is
// known.
func (b *Broker) appendEndpointsTag(dst []byte, conn *wire.Conn, ids []int32) []byte {
	list := b.appendEndpoints(nil, conn, ids)
	if len(list) == 1 {
		return append(dst, 0)
	}
	dst = append(dst, 1, 0)
	dst = binary.AppendUvarint(dst, uint64(len(list)))
	return append(dst, list...)
}

// appendEndpointsTag appends an array with the endpoints of the given brokers. Unknown and fenced ones are
// omitted.
func (b *Broker) appendEndpoints(dst []byte, conn *wire.Conn, ids []int32) []byte {
	var body []byte
	n := 0
	for _, k := range b.advertisedBrokers(b.newestImage.Load(), conn, false) {
		if !slices.Contains(ids, int32(k.id)) {
			continue
		}
		n++
		body = kbin.AppendInt32(body, int32(k.id))
		body = wirecodec.AppendString(body, k.host, true)
		body = kbin.AppendInt32(body, k.port)
		rack := ""
		if k.rack != nil {
			rack = *k.rack
		}
		body = wirecodec.AppendStringOrNull(body, rack, true)
		body = append(body, 0)
	}
	return append(wirecodec.AppendLength(dst, n, true), body...)
}
