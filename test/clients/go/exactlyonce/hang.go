package main

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kalda/kalda/test/clients/go/internal/suite"
)

const verification = "transaction.partition.verification.enable"

// hang writes a transactional batch that no coordinator knows, as was possible before KIP-890. The batch is
// 20 minutes old, which is longer than any transaction may last.
func hang(ctx context.Context, topic string) error {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(0, 11) // A later version adds the partition to the transaction.
	cl, err := client(kgo.MaxVersions(versions))
	if err != nil {
		return err
	}
	defer cl.Close()
	adm := kadm.NewClient(cl)
	verify := func(value string) error {
		resps, err := adm.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: verification, Value: &value}})
		if err == nil {
			_, err = resps.On("", func(r *kadm.AlterConfigsResponse) error { return r.Err })
		}
		return err
	}
	if err := verify("false"); err != nil {
		return err
	}
	base, err := leaveOpen(ctx, cl, topic)
	if err != nil {
		return err
	}
	fmt.Println(base)
	return verify("true")
}

func leaveOpen(ctx context.Context, cl *kgo.Client, topic string) (base int64, err error) {
	who, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, cl)
	if err != nil {
		return 0, err
	}
	old := time.Now().Add(-20 * time.Minute)
	const transactional = 1 << 4
	b := kmsg.RecordBatch{Attributes: transactional, ProducerID: who.ProducerID, ProducerEpoch: who.ProducerEpoch}
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis, req.TransactionID = -1, 10_000, kmsg.StringPtr("forgotten")
	p := kmsg.NewProduceRequestTopicPartition()
	p.Records = suite.Batch(b, old, "held back")
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{p}}}
	// The switch takes effect a moment after it is answered.
	for try := 0; ; try++ {
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return 0, err
		}
		got := &resp.Topics[0].Partitions[0]
		if err = kerr.ErrorForCode(got.ErrorCode); err == nil || try == 50 {
			return got.BaseOffset, err
		}
		time.Sleep(100 * time.Millisecond)
	}
}
