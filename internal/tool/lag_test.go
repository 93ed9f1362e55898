package tool

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/query/kafkaquery"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kclient"
)

func TestLag_SkipsAbortedRecords(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	address := startDefaultNode(t)
	expectOutput(t, "topics --create --topic a -b "+address, "", "exit 0")
	producer, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.TransactionalID("x"))
	check(err)
	defer producer.Close()
	client, err := kclient.ConnectByTopicNames(&cli.Env{Err: t.Output(), Getenv: os.Getenv}, address, kclient.Props{})
	check(err)
	defer client.Close()
	md, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), client)
	check(err)
	cluster, err := kafkaquery.ForClient(md, func(id int32) kmsg.Requestor { return client.Broker(int(id)) })
	check(err)

	end := int64(0)
	transact := func(batches int, age time.Duration, outcome kgo.TransactionEndTry) {
		check(producer.BeginTransaction())
		for range batches {
			check(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "a", Timestamp: time.Now().Add(-age)}).FirstErr())
		}
		check(producer.EndTransaction(t.Context(), outcome))
		end += int64(batches) + 1
		// The marker is written after the answer.
		for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
			partition := ident.TopicPartition{Topic: "a"}
			ends, err := cluster.Offsets(t.Context(), []ident.TopicPartition{partition}, kafkaquery.Latest)
			if ends[partition] == end {
				return
			}
			if time.Now().After(deadline) {
				t.Fatal("no marker:", ends, err)
			}
		}
	}
	expectAge := func(want time.Duration) {
		t.Helper()
		for source, load := range map[string]func(context.Context, []*kafkaquery.Group) error{
			"the leader": cluster.LoadAges, "the records": cluster.ReadAges,
		} {
			group := &kafkaquery.Group{Offsets: []kafkaquery.Offset{
				{Topic: "a", End: end, Lag: end, Age: kafkaquery.Unknown},
			}}
			check(load(t.Context(), []*kafkaquery.Group{group}))
			if age := group.Offsets[0].Age; age < 0 || age.Round(time.Hour) != want {
				t.Errorf("the age from %s is %v, want %v", source, age, want)
			}
		}
	}
	transact(100, 5*time.Hour, kgo.TryAbort)
	expectAge(0)
	transact(1, 2*time.Hour, kgo.TryCommit)
	transact(1, time.Hour, kgo.TryAbort)
	expectAge(2 * time.Hour)
}
