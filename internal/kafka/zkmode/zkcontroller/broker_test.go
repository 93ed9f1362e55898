//go:build long

package zkcontroller_test

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/zkclient"
)

// broker is a model of how Apache's brokers treat control requests.
type broker struct {
	rig     *rig
	id      int32
	session *zkclient.Session // nil while it is down

	mu              sync.Mutex
	epoch           int64
	controllerEpoch int32
	versions        map[kmsg.Key]int16 // of the latest requests
	old             bool               // it lists the versions of Kafka 2.8
	diskFailed      bool
	logs            map[string]bool // by topic-partition; they survive a restart
	roles           map[string]kmsg.LeaderAndISRRequestTopicPartition
	metadata        map[string]kmsg.UpdateMetadataRequestTopicPartition
}

func key(topic string, partition int32) string { return fmt.Sprint(topic, "-", partition) }

func (b *broker) host() string { return fmt.Sprint("broker", b.id) }

func (b *broker) locked(fn func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	fn()
}

func (b *broker) start() {
	r := b.rig
	listener, err := r.Net.Host(b.host()).Listen(":9092")
	r.must(err)
	b.session = r.ZooKeeperSession()
	body := znode.Broker{Endpoints: []record.EndPoint{{Name: "PLAINTEXT", Host: b.host(), Port: 9092}}}
	created := b.session.Do(r.t.Context(), zkclient.CreateOp(zkclient.Node{
		Path: znode.BrokerPath(znode.NodeID(b.id)), Data: body.Encode(), ACL: worldACL(allPermissions), Flags: 1,
	}))
	r.must(created.Err)
	stat, err := b.session.Exists(r.t.Context(), created.Path, false)
	r.must(err)
	b.locked(func() {
		b.epoch, b.controllerEpoch, b.versions = int64(stat.Czxid), 0, map[kmsg.Key]int16{}
		b.roles = map[string]kmsg.LeaderAndISRRequestTopicPartition{}
		b.metadata = map[string]kmsg.UpdateMetadataRequestTopicPartition{}
	})
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go b.serve(conn)
		}
	}()
}

func (b *broker) stop() {
	if b.session != nil {
		b.rig.Net.Host(b.host()).Kill()
		b.session.Close()
		b.session = nil
	}
}

func (b *broker) serve(conn net.Conn) {
	defer conn.Close()
	for size := int32(0); binary.Read(conn, binary.BigEndian, &size) == nil; {
		in := kbin.Reader{Src: make([]byte, size)}
		if _, err := io.ReadFull(conn, in.Src); err != nil {
			return
		}
		req := kmsg.RequestForKey(in.Int16())
		req.SetVersion(in.Int16())
		out := kbin.AppendInt32(nil, in.Int32())
		if in.NullableString(); req.IsFlexible() {
			kmsg.SkipTags(&in)
			out = append(out, 0)
		}
		if err := req.ReadFrom(in.Src); err != nil {
			b.rig.t.Error(err)
		}
		resp := b.handle(req)
		resp.SetVersion(req.GetVersion())
		_, _ = conn.Write(kbin.AppendBytes(nil, resp.AppendTo(out)))
	}
}

func (b *broker) handle(req kmsg.Request) kmsg.Response {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.versions[kmsg.Key(req.Key())] = req.GetVersion()
	switch q := req.(type) {
	case *kmsg.LeaderAndISRRequest:
		return b.leaderAndISR(q)
	case *kmsg.UpdateMetadataRequest:
		return b.updateMetadata(q)
	case *kmsg.StopReplicaRequest:
		return b.stopReplica(q)
	}
	highest, resp := []int16{7, 4, 8}, &kmsg.ApiVersionsResponse{}
	if b.old {
		highest = []int16{5, 3, 7}
	}
	for i, v := range highest {
		resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: int16(4 + i), MaxVersion: v})
	}
	return resp
}

func (b *broker) checkEpochs(controllerEpoch int32, brokerEpoch int64) int16 {
	switch {
	case brokerEpoch < b.epoch:
		return int16(kerr.StaleBrokerEpoch)
	case controllerEpoch < b.controllerEpoch:
		return int16(kerr.StaleControllerEpoch)
	}
	b.controllerEpoch = controllerEpoch
	return 0
}

func (b *broker) leaderAndISR(q *kmsg.LeaderAndISRRequest) kmsg.Response {
	resp := &kmsg.LeaderAndISRResponse{ErrorCode: b.checkEpochs(q.ControllerEpoch, q.BrokerEpoch)}
	if resp.ErrorCode != 0 {
		return resp
	}
	for _, t := range q.TopicStates {
		topic := kmsg.LeaderAndISRResponseTopic{TopicID: t.TopicID}
		for _, p := range t.PartitionStates {
			k, code := key(t.Topic, p.Partition), kerr.None
			b.rig.checkOneLeader(t.TopicID, &p)
			switch role, had := b.roles[k]; {
			case b.diskFailed && !p.IsNew:
				code = kerr.KafkaStorageError
			case had && p.LeaderEpoch <= role.LeaderEpoch:
				code = kerr.StaleControllerEpoch
			default:
				b.roles[k], b.logs[k] = p, true
			}
			topic.Partitions = append(topic.Partitions,
				kmsg.LeaderAndISRResponseTopicPartition{Partition: p.Partition, ErrorCode: int16(code)})
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

func (b *broker) updateMetadata(q *kmsg.UpdateMetadataRequest) kmsg.Response {
	resp := &kmsg.UpdateMetadataResponse{ErrorCode: b.checkEpochs(q.ControllerEpoch, q.BrokerEpoch)}
	for _, t := range q.TopicStates {
		for _, p := range t.PartitionStates {
			switch {
			case resp.ErrorCode != 0:
			case p.Leader == -2:
				delete(b.metadata, key(t.Topic, p.Partition))
			default:
				b.metadata[key(t.Topic, p.Partition)] = p
			}
		}
	}
	return resp
}

func (b *broker) stopReplica(q *kmsg.StopReplicaRequest) kmsg.Response {
	resp := &kmsg.StopReplicaResponse{ErrorCode: b.checkEpochs(q.ControllerEpoch, q.BrokerEpoch)}
	for _, t := range q.Topics {
		for _, p := range t.PartitionStates {
			k, code := key(t.Topic, p.Partition), kerr.None
			switch role, had := b.roles[k]; {
			case b.diskFailed:
				code = kerr.KafkaStorageError
			case had && p.LeaderEpoch >= 0 && p.LeaderEpoch <= role.LeaderEpoch:
				code = kerr.FencedLeaderEpoch
			case p.Delete && resp.ErrorCode == 0:
				delete(b.roles, k)
				delete(b.logs, k)
			}
			resp.Partitions = append(resp.Partitions,
				kmsg.StopReplicaResponsePartition{Topic: t.Topic, Partition: p.Partition, ErrorCode: int16(code)})
		}
	}
	return resp
}

// proposal returns the AlterPartition request that this leader would send, in the version of Kafka 2.8.
func (b *broker) proposal(topic string, partition int32, isr ...int32) *kmsg.AlterPartitionRequest {
	b.mu.Lock()
	defer b.mu.Unlock()
	role := b.roles[key(topic, partition)]
	return &kmsg.AlterPartitionRequest{
		BrokerID: b.id, BrokerEpoch: b.epoch,
		Topics: []kmsg.AlterPartitionRequestTopic{{
			Topic: topic, Partitions: []kmsg.AlterPartitionRequestTopicPartition{
				{Partition: partition, LeaderEpoch: role.LeaderEpoch, PartitionEpoch: role.ZKVersion, NewISR: isr},
			},
		}},
	}
}

func (b *broker) alterISR(topic string, partition int32, isr ...int32) kerr.Code {
	resp := b.rig.call(b.proposal(topic, partition, isr...)).(*kmsg.AlterPartitionResponse)
	if resp.ErrorCode != 0 {
		return kerr.Code(resp.ErrorCode)
	}
	p, k := resp.Topics[0].Partitions[0], key(topic, partition)
	b.locked(func() {
		if role, ok := b.roles[k]; ok && p.ErrorCode == 0 && p.LeaderEpoch == role.LeaderEpoch {
			role.ISR, role.ZKVersion = p.ISR, p.PartitionEpoch
			b.roles[k] = role
		}
	})
	return kerr.Code(p.ErrorCode)
}

func (b *broker) hasLog(k string) (has bool) {
	b.locked(func() { has = b.logs[k] })
	return has
}
