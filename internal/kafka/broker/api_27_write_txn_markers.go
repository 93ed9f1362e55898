package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/txnclient"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// serveWriteTxnMarkers serves coordinators on other nodes, and administrators who abort a hanging
// transaction.
func (b *Broker) serveWriteTxnMarkers(r *wire.Request) {
	req := kmsg.NewPtrWriteTxnMarkersRequest()
	if !r.Decode(req) {
		return
	}
	client := b.client(r)
	denied := kerr.None
	if !client.Allows(acl.Alter, acl.Cluster, acl.ClusterName) { // an administrator's permission (KIP-1037)
		denied = client.CheckCluster()
	}
	resp := kmsg.NewPtrWriteTxnMarkersResponse()
	resp.Markers = make([]kmsg.WriteTxnMarkersResponseMarker, len(req.Markers))
	n := 1
	for i := range req.Markers {
		for _, t := range req.Markers[i].Topics {
			n += len(t.Partitions)
		}
	}
	oneDone := countdown(n, func() { r.Reply(resp) })
	for i := range req.Markers {
		b.writeMarkers(&req.Markers[i], &resp.Markers[i], denied, oneDone)
	}
	oneDone()
}

func (b *Broker) writeMarkers(
	in *kmsg.WriteTxnMarkersRequestMarker, out *kmsg.WriteTxnMarkersResponseMarker, denied kerr.Code,
	oneDone func(),
) {
	m := &txnclient.Marker{
		ProducerID: in.ProducerID, ProducerEpoch: in.ProducerEpoch, Commit: in.Committed,
		CoordinatorEpoch: in.CoordinatorEpoch, Version: in.TransactionVersion,
	}
	out.ProducerID = in.ProducerID
	out.Topics = make([]kmsg.WriteTxnMarkersResponseMarkerTopic, len(in.Topics))
	for i := range in.Topics {
		t := &in.Topics[i]
		out.Topics[i].Topic = t.Topic
		out.Topics[i].Partitions = make([]kmsg.WriteTxnMarkersResponseMarkerTopicPartition, len(t.Partitions))
		for j, p := range t.Partitions {
			x := &out.Topics[i].Partitions[j]
			x.Partition = p
			if x.ErrorCode = int16(denied); denied != kerr.None {
				oneDone()
				continue
			}
			// No write waits for another, even of the same partition: written after the coordinator's retry, it
			// could end the producer's next transaction. The request's size bounds the goroutines.
			go b.writeMarker(m, t.Topic, p, func(code kerr.Code) {
				x.ErrorCode = int16(code)
				oneDone()
			})
		}
	}
}
