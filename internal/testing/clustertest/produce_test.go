//go:build long

package clustertest

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

// pipelinedProducer writes Produce requests without waiting for replies.
type pipelinedProducer struct {
	*Cluster
	conn           net.Conn
	sent, answered int32
}

// runWithStalledFollowers connects to broker 2, which leads "t" and is cut off from its followers.
func runWithStalledFollowers(t *testing.T, test func(*testing.T, *pipelinedProducer)) {
	Run(t, Config{Controllers: 1, Brokers: 3}, func(t *testing.T, c *Cluster) {
		c.CreateTopicOn("t", []int32{2, 3, 4})
		c.Produce("t", 0, "first")
		c.Isolate(c.Node(2))
		conn, err := c.dial(t.Context(), "tcp", c.Node(2).Addr())
		c.must(err)
		c.must(conn.SetDeadline(time.Now().Add(Patience)))
		test(t, &pipelinedProducer{Cluster: c, conn: conn})
	})
}

func (p *pipelinedProducer) send(topic, value string, acks int16, timeout time.Duration) {
	meta := batch.MetaWithoutProducer(0, -1, time.Now().UnixMilli())
	records, err := batch.Build(nil, meta, []batch.Record{{Value: []byte(value)}})
	p.must(err)
	req := &kmsg.ProduceRequest{Version: 8, Acks: acks, TimeoutMillis: int32(timeout.Milliseconds())}
	req.Topics = []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}},
	}
	p.sent++
	_, err = p.conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, p.sent))
	p.must(err)
	time.Sleep(10 * time.Millisecond) // the next request reuses the broker's buffer
}

func (p *pipelinedProducer) expect(topic string, code kerr.Code, offset int64) {
	p.t.Helper()
	var header struct{ Size, CorrelationID int32 }
	p.must(binary.Read(p.conn, binary.BigEndian, &header))
	body, err := io.ReadAll(io.LimitReader(p.conn, int64(header.Size-4)))
	p.must(err)
	resp := kmsg.ProduceResponse{Version: 8}
	p.must(resp.ReadFrom(body))
	p.answered++
	if got := resp.Topics[0].Partitions[0]; header.CorrelationID != p.answered || resp.Topics[0].Topic != topic ||
		got.ErrorCode != int16(code) || got.BaseOffset != offset {
		p.t.Fatalf("reply %d is %+v, want %d: %s, %v, %d", header.CorrelationID, resp, p.answered, topic, code, offset)
	}
}

func TestProduceAppendsAheadAndAnswersInOrder(t *testing.T) {
	t.Parallel()
	runWithStalledFollowers(t, func(t *testing.T, p *pipelinedProducer) {
		p.send("t", "late", -1, time.Second)
		p.send("t", "all", -1, time.Minute)
		p.send("unknown", "refused", -1, time.Minute)
		p.send("t", "leader only", 1, time.Minute)
		if log, err := p.Node(2).Segments("t", 0); err != nil || !bytes.Contains(log, []byte("leader only")) {
			t.Fatalf("the last request was not appended while the first waited (%v)", err)
		}
		p.expect("t", kerr.RequestTimedOut, -1)
		p.Net.Heal()
		p.expect("t", kerr.None, 2)
		p.expect("unknown", kerr.UnknownTopicOrPartition, -1)
		p.expect("t", kerr.None, 3)
	})
}

// The high watermark passes the offsets of the waiting requests, but with another leader's records.
func TestProduceIsNotAcknowledgedByAnotherLeadersRecords(t *testing.T) {
	t.Parallel()
	runWithStalledFollowers(t, func(t *testing.T, p *pipelinedProducer) {
		p.send("t", "lost", -1, Patience)
		p.send("t", "lost too", -1, Patience)
		p.AwaitISR("t", 0, 3, 4)
		p.Net.Partition(ClientHost, p.Node(2).Host)
		p.Produce("t", 0, "a", "b")
		p.Net.Heal()
		p.expect("t", kerr.NotLeaderOrFollower, -1)
		p.expect("t", kerr.NotLeaderOrFollower, -1)
		p.AwaitConverged("t", 0)
		wantValues(t, p.Consume("t", 0), "first", "a", "b")
	})
}
