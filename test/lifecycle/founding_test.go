//go:build processes

package lifecycle

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

const day = 24 * time.Hour

// begin starts the cluster and its applications.
func (l *life) begin(binary string) {
	s := l.newSite("cluster", "kafka", 3, binary)
	l.cluster = s
	l.oldNode = stranger{name: "a retired certificate", certificates: s.certificate("peer"), ports: nodePorts}
	s.admin(createTopic)
	s.admin(createTopic.naming(payments, orders))
	s.grantRights()
	l.expiring = l.writeOldPayments(60 * day)
	l.writeOldPayments(20 * day) // A broker with the default retention would delete these too.
	l.load = startLoad(s, l.ledger)
	l.judge()
}

// newSite starts a cluster, and adds the users. Today's binary formats the disks, whichever one serves them.
func (o *operator) newSite(name, prefix string, size int, binary string) *site {
	s := &site{operator: o, name: name, prefix: prefix}
	var nodes []*node
	for i := range size {
		nodes = append(nodes, s.newMachine(i+1, true))
	}
	s.setMembers(nodes)
	machines := launch.List(nodes, func(n *node) string { return n.Name })
	s.run(initCluster.naming("cluster", name).naming("kafka1,kafka2,kafka3", machines).with(initOptions...))
	s.strangers = s.usualStrangers()
	s.monitor = startMonitor(s)
	for _, n := range nodes {
		n.format()
		n.install(binary)
	}
	s.startAll()
	for _, user := range []string{shop, till, alice, visitor} {
		s.admin(addUser.naming(shop, user).set("PASSWORD", s.passwordOf(user)))
	}
	return s
}

func (s *site) grantRights() {
	s.admin(allowTransactions.naming(shop, till))
	s.admin(allowProducer.naming(shop, till).naming("orders-", payments))
	s.admin(allowProducer)
	s.admin(allowConsumer.naming("orders-us", orders))
	s.admin(allowConsumer.naming("orders-us", payments))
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
