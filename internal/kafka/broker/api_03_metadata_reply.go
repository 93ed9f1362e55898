package broker

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/kafka/broker/serving"
	"github.com/kalda/kalda/internal/kafka/broker/wirecodec"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// metadataReply is a response to Metadata. It refers to the partitions of an image and encodes them from
// there, or copies them from a metadataListing, so that it allocates nothing for a partition.
type metadataReply struct {
	view       metadataView
	brokers    []serving.AdvertisedBroker
	clusterID  string
	controller int32
	topics     []metadataTopic  // may be shared with a listing
	listing    *metadataListing // if set, the reference keeps it from being collected
	operations int32            // those that the client may do on the cluster

	// The encoding fills in these.
	codes   wire.CodeCounts
	offline []meta.NodeID // of the current partition
}

// metadataTopic is a topic of a metadataReply.
type metadataTopic struct {
	code       kerr.Code
	isInternal bool
	operations int32
	name       *string // nil if the request has only an id, and that is refused
	id         meta.UUID
	partitions []*meta.Partition
	source     *meta.Topic // nil if code is an error
	encoded    []byte      // a listing's result of appendTopicFields; nil if that includes an error code
}

// String names the topic for the log.
func (t *metadataTopic) String() string {
	return nullable.ValueOr(t.name, base64.RawURLEncoding.EncodeToString(t.id[:]))
}

func (m *metadataReply) isFlexible() bool { return m.view.version >= 9 }

// send answers r.
func (m *metadataReply) send(r *wire.Request) {
	o := r.Begin()
	o.Grow(m.estimateSize(), 0)
	start := len(o.B)
	o.B = m.appendTo(o.B)
	throttleMs := r.ChargeRequestQuota(0) // The encoding is most of the work, so the quota must include it.
	if m.view.version >= 3 {
		binary.BigEndian.PutUint32(o.B[start:], uint32(throttleMs))
	}
	trace := r.Trace()
	trace.Count(&m.codes)
	r.End(o)
}

// estimateSize returns a little more than the size of the body. It assumes that no replica is offline, and
// that the partitions of a topic have equally many replicas.
func (m *metadataReply) estimateSize() int {
	const replyBytes, brokerBytes, topicBytes, topicEndBytes, partitionBytes = 64, 128, 32, 5, 14
	lengthBytes := 12 // of a partition's three arrays
	if m.isFlexible() {
		lengthBytes = 4 // including its empty tagged fields
	}
	size := replyBytes + len(m.brokers)*brokerBytes
	for i := range m.topics {
		t := &m.topics[i]
		if t.encoded != nil {
			size += len(t.encoded) + topicEndBytes
			continue
		}
		size += topicBytes + len(nullable.ValueOr(t.name, ""))
		if len(t.partitions) > 0 {
			replicaBytes := 4 * len(t.partitions[0].Replicas)
			size += len(t.partitions) * (partitionBytes + lengthBytes + 2*replicaBytes)
		}
	}
	return size
}

// appendTo appends the body, with a throttle time of 0.
func (m *metadataReply) appendTo(b []byte) []byte {
	version, flex := m.view.version, m.isFlexible()
	if version >= 3 {
		b = kbin.AppendInt32(b, 0)
	}
	b = wirecodec.AppendLength(b, len(m.brokers), flex)
	for _, k := range m.brokers {
		b = kbin.AppendInt32(b, int32(k.ID))
		b = wirecodec.AppendString(b, k.Host, flex)
		b = kbin.AppendInt32(b, k.Port)
		if version >= 1 {
			b = wirecodec.AppendStringOrNull(b, nullable.ValueOr(k.Rack, ""), flex)
		}
		b = wirecodec.AppendNoTags(b, flex)
	}
	if version >= 2 {
		b = wirecodec.AppendString(b, m.clusterID, flex)
	}
	if version >= 1 {
		b = kbin.AppendInt32(b, m.controller)
	}
	b = wirecodec.AppendLength(b, len(m.topics), flex)
	for i := range m.topics {
		b = m.appendTopic(b, &m.topics[i])
	}
	if version >= 8 && version <= 10 {
		b = kbin.AppendInt32(b, m.operations)
	}
	if version >= 13 {
		b = kbin.AppendInt16(b, int16(kerr.None))
		m.codes.Add(kerr.None, nil)
	}
	return wirecodec.AppendNoTags(b, flex)
}

func (m *metadataReply) appendTopic(b []byte, t *metadataTopic) []byte {
	if t.encoded != nil {
		b = append(b, t.encoded...)
		m.codes.AddSuccesses(1 + len(t.partitions))
	} else {
		b = m.appendTopicFields(b, t)
	}
	if m.view.version >= 8 {
		b = kbin.AppendInt32(b, t.operations)
	}
	return wirecodec.AppendNoTags(b, m.isFlexible())
}

// appendTopicFields appends the fields of a topic up to its partitions. They are the same for all clients.
func (m *metadataReply) appendTopicFields(b []byte, t *metadataTopic) []byte {
	version, flex := m.view.version, m.isFlexible()
	m.codes.Add(t.code, t.String)
	b = kbin.AppendInt16(b, int16(t.code))
	if t.name == nil { // Requests may name topics by id only since version 12, in which the name is nullable.
		b = wirecodec.AppendStringOrNull(b, "", flex)
	} else {
		b = wirecodec.AppendString(b, *t.name, flex)
	}
	if version >= 10 {
		b = append(b, t.id[:]...)
	}
	if version >= 1 {
		b = kbin.AppendBool(b, t.isInternal)
	}
	b = wirecodec.AppendLength(b, len(t.partitions), flex)
	for index := range t.partitions {
		b = m.appendPartition(b, t, index)
	}
	return b
}

func (m *metadataReply) appendPartition(b []byte, t *metadataTopic, index int) []byte {
	version, flex := m.view.version, m.isFlexible()
	p := t.partitions[index]
	leader, code := m.view.leader(p)
	replicas, isr := p.Replicas, p.ISR
	if version == 0 { // It omits the replicas that the client cannot reach.
		replicas, isr = m.view.reachableReplicas(replicas), m.view.reachableReplicas(isr)
		if code == kerr.None && len(replicas)+len(isr) < len(p.Replicas)+len(p.ISR) {
			code = kerr.ReplicaNotAvailable
		}
	}
	m.codes.Add(code, func() string { return fmt.Sprintf("%s-%d", t.String(), index) })
	b = kbin.AppendInt16(b, int16(code))
	b = kbin.AppendInt32(b, int32(index))
	b = kbin.AppendInt32(b, leader)
	if version >= 7 {
		b = kbin.AppendInt32(b, p.LeaderEpoch)
	}
	b = appendNodeIDs(b, replicas, flex)
	b = appendNodeIDs(b, isr, flex)
	if version >= 5 {
		m.offline = m.view.appendOfflineReplicas(m.offline[:0], p)
		b = appendNodeIDs(b, m.offline, flex)
	}
	return wirecodec.AppendNoTags(b, flex)
}

func appendNodeIDs(b []byte, ids []meta.NodeID, flex bool) []byte {
	b = wirecodec.AppendLength(b, len(ids), flex)
	for _, id := range ids {
		b = binary.BigEndian.AppendUint32(b, uint32(id))
	}
	return b
}
