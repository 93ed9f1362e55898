//go:build processes

package lifecycle

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/operator"
	"github.com/kalda/kalda/test/suite"
)

const day = 24 * time.Hour

// begin starts the cluster and its applications.
func (l *life) begin(binary string) {
	s := l.newSite("cluster", "kafka", 3, binary)
	l.cluster = s
	l.oldNode = stranger{name: "a retired certificate", certificates: s.certificate("peer"), ports: nodePorts}
	s.Admin(createTopic)
	s.Admin(createTopic.Naming(payments, orders))
	s.grantRights()
	l.expiring = l.writeOldPayments(60 * day)
	l.writeOldPayments(20 * day) // A broker with the default retention would delete these too.
	l.load = startLoad(s, l.ledger)
	l.judge()
}

// newSite starts a cluster, and adds the users. Today's binary formats the disks, whichever one serves them.
func (l *life) newSite(name, prefix string, size int, binary string) *site {
	s := &site{Site: l.Site(name), prefix: prefix}
	var nodes []*node
	for i := range size {
		nodes = append(nodes, s.newMachine(i+1, true))
	}
	s.setMembers(nodes)
	machines := launch.List(nodes, func(n *node) string { return n.Name })
	create := operator.InitCluster.Naming("cluster", name).Naming("kafka1,kafka2,kafka3", machines)
	s.Do(create.With(initOptions...))
	s.strangers = s.usualStrangers()
	s.monitor = startMonitor(s)
	for _, n := range nodes {
		n.format()
		n.install(binary)
	}
	s.startAll()
	for _, user := range []string{shop, till, alice, visitor} {
		s.Admin(operator.AddUser.Naming(shop, user).Set("PASSWORD", s.passwordOf(user)))
	}
	return s
}

func (s *site) grantRights() {
	s.Admin(allowTransactions.Naming(shop, till))
	s.Admin(allowProducer.Naming(shop, till).Naming("orders-", payments))
	s.Admin(allowProducer)
	s.Admin(allowConsumer.Naming("orders-us", orders))
	s.Admin(allowConsumer.Naming("orders-us", payments))
}

// writeOldPayments writes a record of that age to each partition. A much newer record starts another segment.
func (l *life) writeOldPayments(age time.Duration) (keys []string) {
	ctx, cancel := context.WithTimeout(l.Ctx, clientLimit)
	defer cancel()
	client := l.cluster.newClient(till, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer client.Close()
	for index := range int32(partitions) {
		r := newRecord(payments)
		r.Partition = index
		r.Timestamp = time.Now().Add(-age)
		suite.Must(l.T, client.ProduceSync(ctx, r).FirstErr())
		l.ledger.decide(acknowledged, r)
		keys = append(keys, string(r.Key))
	}
	return keys
}
