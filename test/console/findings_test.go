//go:build processes && unix

package console

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/test/suite"
)

func TestBrowser_FindingsAndAbortedRecords(t *testing.T) {
	node := startKafka(t, 1, "kalda.console.actions=loopback", "offsets.topic.num.partitions=1",
		"transaction.state.log.num.partitions=1")[0]
	client := newClient(t, node, kgo.TransactionalID("pay"))
	admin := kadm.NewClient(client)
	_, err := admin.CreateTopic(t.Context(), 1, 1, nil, "payments")
	suite.Must(t, err)
	for i := range 5 {
		record := &kgo.Record{Topic: "payments", Value: []byte("paid"), Timestamp: time.Now().Add(-150 * time.Hour)}
		suite.Must(t, client.BeginTransaction())
		suite.Must(t, client.ProduceSync(t.Context(), record).FirstErr())
		suite.Must(t, client.EndTransaction(t.Context(), i != 3))
	}
	commit(t, client, "archiver", "payments", 0, 0)
	commit(t, client, markup+"`rm x`", "payments", 0, 4)
	var deleted kadm.Offsets
	deleted.AddOffset("payments", 0, 4, -1)
	_, err = admin.DeleteRecords(t.Context(), deleted)
	suite.Must(t, err)

	b := startBrowser(t)
	b.open(node.url)
	const lost = "[data-finding=consumer-lost-records]"
	b.expect(lost, `Cause Group "archiver" has lost records of payments-0.* Effect .* Next `)
	b.expect(lost+" .command code", `^kalda consumer-groups --bootstrap-server \S+ --describe --group archiver$`)
	b.expect("[data-finding=consumer-near-loss] .command code", `^kalda configs .* retention.ms=1209600000$`)
	b.choose(lost + " button")
	b.await(lost+" button", "^Copied$")
	b.inspect("findings")
	b.emulate(360, "dark")
	b.inspect("findings-phone")
	b.emulate(1280, "light")

	b.open(node.url + "/topics/payments/records")
	b.expect("#records tbody", ` 8 txn .* 6 aborted .* 0 4 txn `)
	b.inspect("records-aborted")
	b.open(node.url + "/topics/payments/resend?partition=0&offset=6")
	b.expect("#withheld", "was aborted")
	b.inspect("resend-aborted")
	b.press("#submit")
	b.await("main", "Nothing was sent")
	b.choose("#consent")
	b.press("#submit")
	b.await("main", "The record is at offset 10 ")
}
