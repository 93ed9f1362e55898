package replicacheck

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/ident"
)

const (
	// debuggingReplicaID is Kafka's replica id for a debugging consumer, which may fetch from followers.
	debuggingReplicaID = -2
	// fetchVersion is the newest version that identifies topics by name. Every broker since Kafka 2.7 supports
	// it.
	fetchVersion = 12
	// maxFetchBytes bounds one broker's response.
	maxFetchBytes = 32 << 20
)

// brokerFetch is a fetch request to one broker, and the replicas that receive its results.
type brokerFetch struct {
	request  *kmsg.FetchRequest
	replicas map[ident.TopicPartition]*replica
}

// fetchAll fetches from all brokers in parallel, and stores each result in the replica that it belongs to, in
// place of the previous result.
func (v *verifier) fetchAll(ctx context.Context) {
	fetches := map[int32]*brokerFetch{}
	// A broker guarantees room in its response only for the first partition that has data. The order is shuffled
	// in each round, so that no partition is starved.
	for _, i := range rand.Perm(len(v.partitions)) {
		p := v.partitions[i]
		if v.once && p.nextOffset >= p.targetOffset {
			p.replicas = nil // This partition is verified, so fetch it no more.
		}
		for _, r := range p.replicas {
			*r = replica{broker: r.broker, err: kerr.BrokerNotAvailable}
			if fetches[r.broker] == nil {
				fetches[r.broker] = v.newFetch()
			}
			f, wanted := fetches[r.broker], kmsg.NewFetchRequestTopicPartition()
			wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = p.number, p.nextOffset, int32(v.fetchSize)
			f.request.Topics = append(f.request.Topics,
				kmsg.FetchRequestTopic{Topic: p.topic, Partitions: []kmsg.FetchRequestTopicPartition{wanted}})
			f.replicas[ident.TopicPartition{Topic: p.topic, Partition: p.number}] = r
		}
	}
	var wg sync.WaitGroup
	for id, f := range fetches {
		if addr, live := v.brokerAddrs[id]; live {
			wg.Go(func() {
				defer v.retries.ReportIfSlow(fmt.Sprintf("broker %d has not answered Fetch yet", id))()
				f.send(ctx, v.brokers.To(id, addr))
			})
		}
	}
	wg.Wait()
}

func (v *verifier) newFetch() *brokerFetch {
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.MinBytes, req.MaxBytes = debuggingReplicaID, 1, maxFetchBytes
	req.MaxWaitMillis = int32(v.maxWaitMs)
	return &brokerFetch{req, map[ident.TopicPartition]*replica{}}
}

func (f *brokerFetch) send(ctx context.Context, broker kmsg.Requestor) {
	resp, err := f.request.RequestWith(ctx, broker)
	if err != nil {
		for _, r := range f.replicas {
			r.err = err
		}
		return
	}
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			if r := f.replicas[ident.TopicPartition{Topic: t.Topic, Partition: p.Partition}]; r != nil {
				r.err, r.batches = kerr.ErrorForCode(p.ErrorCode), p.RecordBatches
				r.logStart, r.highWatermark = p.LogStartOffset, p.HighWatermark
			}
		}
	}
}
