//go:build processes

package exactlyonce

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

const (
	accounts = 11
	// The transfers after a restore have ids from lateTransfers on.
	lateTransfers = 1 << 30
	// restoresAtOnce is how many restored clusters share a JVM.
	restoresAtOnce = 5
	bankPatience   = 5 * time.Minute
)

var backupID = regexp.MustCompile(`\d{8}T\d{6}Z-[0-9a-f]+`)

// bank runs clients/java/Bank.java.
type bank struct {
	*suite.Env
	java []string // the environment
	url  string
}

// TestStreamsBackups takes backups while Kafka Streams moves money, restores each into a new cluster, and
// resumes the application there. Each transfer must be debited once and credited once.
func TestStreamsBackups(t *testing.T) {
	e := suite.New(t)
	java, err := e.CompileJava("streams", "java/Bank.java")
	suite.Must(t, err)
	b := &bank{Env: e, java: java, url: "file://" + filepath.Join(e.Work, "backups")}
	for ids := range slices.Chunk(b.takeBackups(suite.Rounds(20, 3)), restoresAtOnce) {
		var nodes []*launch.Kafka
		for _, id := range ids {
			n := b.startNode(id, launch.Kalda)
			b.runTool(n, "restore", "--from", b.url, "--backup", id)
			nodes = append(nodes, n)
		}
		application := b.startApplication("bank-"+ids[0], nodes...)
		for i, n := range nodes {
			e.Check("backup "+ids[i]+" resumes", func() error { return b.audit(n, lateTransfers) })
		}
		suite.Must(t, application.Kill(), launch.Each(nodes, (*launch.Kafka).Kill))
	}
}

func (b *bank) startNode(name, kind string) *launch.Kafka {
	n, err := b.SingleKafka(name, kind, "")
	suite.Must(b.T, err, n.Start())
	return n
}

func (b *bank) runTool(n *launch.Kafka, args ...string) string {
	out, err := b.Output(b.Work, nil, slices.Concat([]string{b.Kalda}, args, []string{"--bootstrap-server", n.Address()})...)
	suite.Must(b.T, err)
	return out
}

func (b *bank) startApplication(name string, nodes ...*launch.Kafka) *launch.Process {
	p := b.NewProcess(name)
	args := []string{b.ApacheScript(), "run", "Bank", filepath.Join(p.Dir, "stores")}
	for _, n := range nodes {
		args = append(args, n.Address())
	}
	suite.Must(b.T, p.Spawn(b.java, args...))
	return p
}

func (b *bank) takeBackups(count int) (ids []string) {
	n := b.startNode("source", *suite.Node)
	for _, topic := range []string{"transfers", "debits", "credits"} {
		b.runTool(n, "kafka-topics", "--create", "--topic", topic, "--partitions", "3")
	}
	application := b.startApplication("bank", n)
	producer, err := n.NewClient(kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)))
	suite.Must(b.T, err, b.audit(n, 0))
	defer producer.Close()
	ctx, stop := context.WithCancel(b.Ctx)
	defer stop()
	go func() {
		for id := accounts; ctx.Err() == nil; id++ {
			producer.Produce(ctx, newTransfer(id), nil)
			time.Sleep(5 * time.Millisecond)
		}
	}()
	for range count {
		time.Sleep(500 * time.Millisecond)
		out := b.runTool(n, "backup", "--to", b.url)
		fmt.Fprint(b.Out, out)
		ids = append(ids, backupID.FindString(out))
	}
	suite.Must(b.T, application.Kill(), n.Kill())
	return ids
}

// transferOf gives each account one debit and one credit in any run of as many ids as there are accounts.
func transferOf(id int) (payer, payee string, amount int) {
	return strconv.Itoa(id % accounts), strconv.Itoa((3*id + 1) % accounts), 1 + id%97
}

func newTransfer(id int) *kgo.Record {
	payer, payee, amount := transferOf(id)
	return &kgo.Record{Topic: "transfers", Key: []byte(payer), Value: fmt.Appendf(nil, "%d %s %d", id, payee, amount)}
}

// book is what one of the three topics holds.
type book struct {
	times  map[int]int    // by transfer
	totals map[string]int // the latest, by account
}

// audit adds a last transfer for each account, which makes the application show what its stores hold. Those
// follow all earlier transfers along the same partitions.
func (b *bank) audit(n *launch.Kafka, firstID int) error {
	client, err := n.NewClient(kgo.ConsumeTopics("transfers", "debits", "credits"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(b.Ctx, bankPatience)
	defer cancel()
	for i := range accounts {
		if err := client.ProduceSync(ctx, newTransfer(firstID+i)).FirstErr(); err != nil {
			return err
		}
	}
	books := map[string]book{}
	for _, topic := range client.GetConsumeTopics() {
		books[topic] = book{map[int]int{}, map[string]int{}}
	}
	for awaited := len(books) * accounts; awaited > 0; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for _, r := range fetches.Records() {
			var id, total int
			if _, err := fmt.Sscan(string(r.Value), &id, &total); err != nil {
				return err
			}
			books[r.Topic].times[id]++
			books[r.Topic].totals[string(r.Key)] = total
			if id >= firstID {
				awaited--
			}
		}
	}
	return b.compare(books["transfers"], books["debits"], books["credits"])
}

func (b *bank) compare(transfers, debits, credits book) error {
	paid, received := map[string]int{}, map[string]int{}
	skipped, repeated := 0, 0
	for id := range transfers.times {
		payer, payee, amount := transferOf(id)
		paid[payer] += amount
		received[payee] += amount
		if min(debits.times[id], credits.times[id]) == 0 {
			skipped++
		}
		if max(debits.times[id], credits.times[id]) > 1 {
			repeated++
		}
	}
	fmt.Fprintf(b.Out, "%d transfers, %d skipped, %d repeated\n", len(transfers.times), skipped, repeated)
	if skipped+repeated > 0 || !maps.Equal(paid, debits.totals) || !maps.Equal(received, credits.totals) {
		return fmt.Errorf("debits are %v, want %v; credits are %v, want %v", debits.totals, paid, credits.totals, received)
	}
	return nil
}
