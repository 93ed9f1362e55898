package serving

import (
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/kafka/broker/wirecodec"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// AdvertisedBroker is a broker's address as a response gives it to clients.
type AdvertisedBroker struct {
	ID     meta.NodeID
	Host   string
	Port   int32
	Rack   *string
	Fenced bool
}

// AdvertisedBrokers returns the brokers that have an endpoint for conn's listener, sorted by id. Fenced
// brokers are included only if includeFenced is set.
func (b *State) AdvertisedBrokers(img *meta.Image, conn *wire.Conn, includeFenced bool) []AdvertisedBroker {
	list := make([]AdvertisedBroker, 0, 4)
	alone := true
	for k := range img.Brokers() {
		alone = alone && k.ID == b.NodeID
		if k.Fenced && !includeFenced {
			continue
		}
		if e := meta.FindEndpoint(k.Endpoints, conn.Listener); e != nil {
			list = append(list, AdvertisedBroker{k.ID, e.Host, int32(e.Port), nullable.NullIfEmpty(k.Rack), k.Fenced})
		}
	}
	if len(list) == 1 && alone && !b.HasAdvertisedHost(img, conn.Listener) {
		// The operator has named no host for this listener, so advertise the address that the client has reached.
		local := conn.Local
		list[0].Host, list[0].Port = local.Addr().Unmap().WithZone("").String(), int32(local.Port())
	}
	return list
}

// LeaderOf returns a partition's leader, or -1, for the hint that redirects a client which asked the wrong
// broker (KIP-951). It finds the topic by id or, if id is zero, by name.
//
// A replica stops leading before the image that names its successor is published. LeaderOf therefore reads
// NewestImage, which may be unpublished. The published image would give the old leader epoch, and a client
// follows a hint at once only if the hint has a later epoch; otherwise the client backs off.
func (b *State) LeaderOf(topic string, id [16]byte, n int32) (leader, epoch int32) {
	img := b.NewestImage.Load()
	t := img.TopicByID(id)
	if id == [16]byte{} {
		t = img.Topic(topic)
	}
	if t == nil || n < 0 || int(n) >= len(t.Partitions) {
		return -1, -1
	}
	state := t.Partitions[n]
	// In ZooKeeper mode, a replica learns its new role before the image is updated.
	if p := b.Host.Table().TopicByID(t.ID).Partition(n); p != nil && p.Role().LeaderEpoch > state.LeaderEpoch {
		state = p.Role().Partition
	}
	return int32(state.Leader), state.LeaderEpoch
}

// AppendLeaderTag appends a tagged field with a leader and its epoch.
func AppendLeaderTag(b []byte, tag byte, leader, epoch int32) []byte {
	b = append(b, tag, 9) // 9 is the size of the value, which ends with its own empty tagged fields.
	b = kbin.AppendInt32(b, leader)
	b = kbin.AppendInt32(b, epoch)
	return append(b, 0)
}

// AppendEndpointsTag appends a response's tagged fields. They consist of NodeEndpoints with the given
// brokers, or are empty if none of those brokers has a known endpoint.
func (b *State) AppendEndpointsTag(dst []byte, conn *wire.Conn, ids []int32) []byte {
	list := b.AppendEndpoints(nil, conn, ids)
	if len(list) == 1 { // The array is empty, so list holds only its length.
		return append(dst, 0)
	}
	dst = append(dst, 1, 0) // one tagged field, whose tag is 0
	dst = binary.AppendUvarint(dst, uint64(len(list)))
	return append(dst, list...)
}

// AppendEndpoints appends an array with the endpoints of the given brokers. Unknown and fenced ones are
// omitted.
func (b *State) AppendEndpoints(dst []byte, conn *wire.Conn, ids []int32) []byte {
	var body []byte
	n := 0
	for _, k := range b.AdvertisedBrokers(b.NewestImage.Load(), conn, false) {
		if !slices.Contains(ids, int32(k.ID)) {
			continue
		}
		n++
		body = kbin.AppendInt32(body, int32(k.ID))
		body = wirecodec.AppendString(body, k.Host, true)
		body = kbin.AppendInt32(body, k.Port)
		rack := nullable.ValueOr(k.Rack, "")
		body = wirecodec.AppendStringOrNull(body, rack, true)
		body = append(body, 0)
	}
	return append(wirecodec.AppendLength(dst, n, true), body...)
}
