package hosting

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/logdirs"
	"github.com/kalda/kalda/internal/kafka/partition"
)

type liveBrokers struct{}

func (liveBrokers) Broker(id meta.NodeID) *meta.Broker { return &meta.Broker{ID: id, Epoch: 7} }

func ledHere(partitionEpoch int32, isr ...meta.NodeID) *meta.Partition {
	return &meta.Partition{Replicas: []meta.NodeID{1, 2, 3}, ISR: isr, Leader: 1, PartitionEpoch: partitionEpoch}
}

// accept answers as a controller that makes every change.
func accept(req *kmsg.AlterPartitionRequest) *kmsg.AlterPartitionResponse {
	resp := kmsg.NewPtrAlterPartitionResponse()
	for _, t := range req.Topics {
		topic := kmsg.AlterPartitionResponseTopic{TopidID: t.TopicID}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.AlterPartitionResponseTopicPartition{
				Partition: p.Partition, ISR: p.NewISR, PartitionEpoch: p.PartitionEpoch + 1,
			})
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

// withLaggingFollowers returns a Host that leads n partitions of topic t, whose followers have never fetched.
// answer gives the delay and the top-level code of each of the controller's answers.
func withLaggingFollowers(t *testing.T, n int, answer func() (time.Duration, kerr.Code)) *Host {
	log, disk := slog.New(slog.DiscardHandler), vfs.NewMem()
	if err := disk.MkdirAll("/logs", 0o755); err != nil {
		t.Fatal(err)
	}
	node, _, err := config.BuiltIn("/data", nil)
	if err != nil {
		t.Fatal(err)
	}
	h, err := Open(Config{
		Env: &partition.Env{
			NodeID: 1, Log: log, Metrics: new(partition.Metrics), Now: time.Now, MaxLag: 30 * time.Second,
		},
		OnLead: func(partition.Leadership) {}, OnResign: func(partition.Leadership) {},
		Dirs: logdirs.Config{
			NodeID: 1, FS: disk, Paths: []string{"/logs"}, Log: log, Metrics: new(logdirs.Metrics),
			Now: time.Now, Image: meta.Empty, Settings: func() config.Scope { return node.With(config.Dynamic{}) },
			ToController: func(req kmsg.Request, reply func(kmsg.Response)) {
				delay, code := answer()
				resp := accept(req.(*kmsg.AlterPartitionRequest))
				resp.ErrorCode = int16(code)
				time.AfterFunc(delay, func() { reply(resp) })
			},
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	topic := &meta.Topic{Name: "t", ID: meta.UUID{9}}
	for range n {
		topic.Partitions = append(topic.Partitions, ledHere(0, 1, 2, 3))
	}
	h.Apply(Update{Brokers: liveBrokers{}})
	h.Apply(Update{
		Brokers: liveBrokers{}, RecoveryThreads: 1, Topics: []*meta.Topic{topic},
		Config: func(string) *partition.Config { return &partition.Config{MinISR: 1} },
	})
	h.wg.Go(h.sendISRChanges)
	t.Cleanup(func() { h.Abandon() })
	time.Sleep(31 * time.Second)
	return h
}

func TestRetryOfAnOutdatedISRChangeDoesNotDisplaceItsSuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int32
		h := withLaggingFollowers(t, 2, func() (time.Duration, kerr.Code) {
			if requests.Add(1) <= 2 {
				return time.Millisecond, kerr.RequestTimedOut
			}
			return 300 * time.Millisecond, kerr.None
		})
		a, b := h.Table().Topic("t").Partition(0), h.Table().Topic("t").Partition(1)
		a.CheckISR()
		time.Sleep(20 * time.Millisecond)
		var batch changeBatch
		h.submitRole(&batch, a, ledHere(1, 1, 2)) // The controller has fenced broker 3.
		h.await(batch)
		time.Sleep(20 * time.Millisecond)
		b.CheckISR()
		time.Sleep(time.Minute)
		if len(a.Role().ISR) != 1 || len(b.Role().ISR) != 1 {
			t.Errorf("the ISRs are %v and %v", a.Role().ISR, b.Role().ISR)
		}
	})
}

func TestRefusedISRChangesAreRetriedTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int32
		h := withLaggingFollowers(t, 200, func() (time.Duration, kerr.Code) {
			requests.Add(1)
			return time.Millisecond, kerr.StaleBrokerEpoch
		})
		for p := range h.Table().Partitions() {
			p.CheckISR()
			time.Sleep(3 * time.Millisecond)
		}
		requests.Store(0)
		time.Sleep(time.Second)
		if n := requests.Load(); n < 9 || n > 10 {
			t.Errorf("%d requests in a second", n)
		}
	})
}
