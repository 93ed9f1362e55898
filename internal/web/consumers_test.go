//go:build long

package web_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

func TestHealth_Consumers(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1})
	producer := c.Producer(kgo.TransactionalID("x"))
	for _, topic := range []struct {
		name, key, value string
		end              kgo.TransactionEndTry
	}{
		{"deleted", "retention.ms", "-1", kgo.TryCommit},
		{"old", "retention.ms", "4200000", kgo.TryCommit},
		{"aborted", "retention.ms", "4200000", kgo.TryAbort},
		{"large", "retention.bytes", "150", kgo.TryCommit},
	} {
		_, err := c.Admin().CreateTopic(t.Context(), 1, 1, map[string]*string{topic.key: &topic.value}, topic.name)
		check(t, err)
		check(t, producer.BeginTransaction())
		for range 10 {
			record := &kgo.Record{Topic: topic.name, Timestamp: time.Now().Add(-time.Hour)}
			check(t, producer.ProduceSync(t.Context(), record).FirstErr())
		}
		check(t, producer.EndTransaction(t.Context(), topic.end))
		commit(c, topic.name, map[string]int64{"in-" + topic.name: 0, "at-marker": 10, "moved": 0})
	}
	c.CreateTopic("present", 1, 1)
	c.Client(kgo.ConsumerGroup("moved"), kgo.ConsumeTopics("present"), kgo.FetchMaxWait(100*time.Millisecond))
	v := visit(t, c.Node(1))
	v.expect("/metrics", `topic_left{consumergroup="moved",topic="old"} 1 \S+"moved",topic="present"} 0`)

	var deleted kadm.Offsets
	deleted.AddOffset("deleted", 0, -1, -1)
	_, err := c.Admin().DeleteRecords(t.Context(), deleted)
	check(t, err)
	v.expect("/", `need attention .* "in-deleted" has lost .* "in-large" is about .* "in-old" is about to lose`,
		`"in-aborted"`, `"at-marker"`, `"moved"`, "`")
	v.expect("/metrics", `finding="consumer-lost-records",node="",severity="warning"} 1`)
}

func TestWithheldRecordsAreMarkedAndNeedConsent(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1}, enableActions)
	c.CreateTopic("t", 1, 1)
	producer := c.Producer(kgo.TransactionalID("x"), kgo.TransactionTimeout(10*time.Minute))
	begin := func() {
		check(t, producer.BeginTransaction())
		check(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
	}
	for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit, kgo.TryAbort} {
		begin()
		check(t, producer.EndTransaction(t.Context(), end))
	}
	begin()
	v := visit(t, c.Node(1))
	v.expect("/topics/t/records", `6 undecided .* 4 aborted .* 2 txn .* 0 aborted`)
	v.expect("/topics/t/records?offset=0", `0 aborted .* 2 txn .* 4 aborted .* 6 undecided`)
	v.expect("/topics/t/search", `6 undecided .* 4 aborted .* 2 txn .* 0 aborted`)
	v.expect("/topics/t/download", `"offset":4,[^}]*"outcome":"aborted"`)
	const resend = "/topics/t/resend?partition=0&offset="
	v.form(resend + "0").submit("^409 .* is aborted")
	v.form(resend+"4").submit("^409 .* is aborted", "consent=undecided")
	v.form(resend + "6").submit("^409 .* is undecided")
	v.form(resend + "2").submit("Done The record is at offset 7 ")
	v.form(resend+"0").submit("Done The record is at offset 8 ", "consent=aborted")
}

func TestHealth_UsersSeeOnlyTheirOwnConsumers(t *testing.T) {
	ca := certtest.NewCA(t)
	c := startSecured(t, ca)
	var deleted kadm.Offsets
	for _, topic := range []string{"listed", "hidden-topic"} {
		c.CreateTopic(topic, 1, 1)
		c.Produce(topic, 0, "payload")
		commit(c, topic, map[string]int64{"mine": 0, "hidden-group": 0})
		deleted.AddOffset(topic, 0, -1, -1)
	}
	_, err := c.Admin().DeleteRecords(t.Context(), deleted)
	check(t, err)
	_, err = c.Admin().CreateACLs(t.Context(), kadm.NewACLs().Allow("User:alice").Topics("listed").Groups("mine").
		ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpDescribe))
	check(t, err)
	v := visit(t, c.Node(2))
	v.tls = clientTLS(t, ca, certs.Store{})
	v.as("node", "n").expect("/", `"hidden-group" has lost records of hidden-topic-0, listed-0`)
	v.as("alice", "a").expect("/", `"mine" has lost records of listed-0: up to 1 `, "hidden-", "node2:")
}

func TestHealth_OnlyTheCoordinatorExportsAGroupsFinding(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1, Brokers: 6}, "offsets.topic.num.partitions=1")
	c.CreateTopic("t", 1, 1)
	c.Produce("t", 0, "payload")
	commit(c, "t", map[string]int64{"g": 0})
	var deleted kadm.Offsets
	deleted.AddOffset("t", 0, -1, -1)
	_, err := c.Admin().DeleteRecords(t.Context(), deleted)
	check(t, err)
	coordinator := c.Admin().FindGroupCoordinators(t.Context(), "g")["g"].NodeID
	const finding = `finding="consumer-lost-records"`
	for id := range int32(len(c.Nodes)) {
		v := visit(t, c.Node(1+id))
		v.expect("/", `"g" has lost records of t-0`)
		if 1+id == coordinator {
			v.expect("/metrics", finding)
		} else {
			v.expect("/metrics", `finding="check-incomplete",node="",severity="warning"} 0`, finding)
		}
	}
}

func TestHealth_ASurveyInPiecesReachesTheLastGroup(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1}, "kalda.memory.limit=134217728")
	c.CreateTopic("t", 1, 1)
	c.Produce("t", 0, "payload")
	offsets := map[string]int64{"last": 0}
	for i := range 500 { // That makes three pieces.
		offsets[fmt.Sprint("g", i)] = 1
	}
	commit(c, "t", offsets)
	var deleted kadm.Offsets
	deleted.AddOffset("t", 0, -1, -1)
	_, err := c.Admin().DeleteRecords(t.Context(), deleted)
	check(t, err)
	visit(t, c.Node(1)).expect("/", `"last" has lost records of t-0`)
}
