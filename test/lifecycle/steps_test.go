//go:build processes

package lifecycle

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/test/hosts"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/operator"
	"github.com/kalda/kalda/test/suite"
)

func (l *life) upgrade() {
	nodes := l.cluster.members()
	for _, i := range l.random.Perm(len(nodes)) {
		nodes[i].install(l.Kalda)
		nodes[i].stop()
		nodes[i].start()
	}
}

// addBroker adds a node that is, for half of the seeds, a voter too.
func (l *life) addBroker() {
	s := l.cluster
	n := s.newMachine(4, l.random.IntN(2) == 0)
	if n.voter {
		s.Do(addNode.With("--voter"))
	} else {
		s.Do(addNode)
	}
	n.format()
	n.start()
	s.setMembers(append(slices.Clip(s.members()), n))
	s.monitor.Reload()
	s.Admin(balance)
	if len(n.replicas()) == 0 {
		l.T.Fatalf("%s has got no replica of %s", n.Name, payments)
	}
	l.Await(s.checkVoters)
}

// drainBroker removes any node that leaves three voters.
func (l *life) drainBroker() {
	s := l.cluster
	nodes := s.members()
	n := nodes[len(nodes)-1]
	if n.voter {
		n = nodes[l.random.IntN(len(nodes))]
	}
	s.Admin(operator.PlanDrain.Set("BROKER", n.id))
	s.Admin(operator.Drain.Set("BROKER", n.id))
	n.stop()
	s.setMembers(slices.DeleteFunc(slices.Clone(nodes), func(other *node) bool { return other == n }))
	s.Admin(operator.Unregister.Set("BROKER", n.id))
	s.Do(operator.RemoveNode.Naming("kafka4", n.Name))
	for _, other := range s.members() {
		other.receive("server.properties")
	}
	s.monitor.Reload()
	l.Await(s.checkVoters)
	l.Await(s.checkBrokers)
	l.load.updateBootstrapServers()
	sleep(l.Ctx, metadataAge) // as the manual asks, before the next node stops
}

// checkBrokers passes if no node tells its clients of a broker that has left.
func (s *site) checkBrokers() error {
	client := s.newClient(visitor)
	defer client.Close()
	return launch.Each(client.SeedBrokers(), func(broker *kgo.Broker) error {
		response, err := kmsg.NewPtrMetadataRequest().RequestWith(s.Ctx, broker)
		if err == nil && len(response.Brokers) != len(s.members()) {
			return fmt.Errorf("a node lists the brokers %v", response.Brokers)
		}
		return err
	})
}

var voterRow = regexp.MustCompile(`(?m)^(\d+)\s+(\S+)\s.*\s(?:Leader|Follower)\s*$`)

// checkVoters passes if the quorum consists of the voters' present disks.
func (s *site) checkVoters() error {
	var got, want []string
	for _, row := range voterRow.FindAllStringSubmatch(s.Admin(operator.ListVoters), -1) {
		got = append(got, row[1]+" "+row[2])
	}
	for _, n := range s.voters() {
		want = append(want, fmt.Sprint(n.id, " ", n.directoryID()))
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		return fmt.Errorf("the voters are %q, want %q", got, want)
	}
	return nil
}

// changeRetention goes from 90 to 30 days. The records of 60 days must go, and those of 20 days stay in the ledger.
func (l *life) changeRetention() {
	l.cluster.Admin(setRetention)
	l.Await(func() error {
		stored, err := l.cluster.readRecords()
		for _, key := range l.expiring {
			if len(stored[key]) > 0 {
				return fmt.Errorf("%s has outlived the retention", key)
			}
		}
		return err
	})
	for _, key := range l.expiring {
		l.ledger.edit(key, func(w *write) { w.outcome = unknown })
	}
}

func (l *life) renewCertificates() { l.changeCertificates(renew) }
func (l *life) trustAuthority()    { l.changeCertificates(renewTrust) }
func (l *life) signWithAuthority() { l.changeCertificates(renewSign) }

func (l *life) retireAuthority() {
	s := l.cluster
	l.changeCertificates(renewRetire)
	s.strangers = append(s.strangers, l.oldNode)
}

// changeCertificates ends with the restart of one node. Open connections would hide a certificate that is refused.
func (l *life) changeCertificates(c operator.Command) {
	s := l.cluster
	s.Do(c)
	nodes := s.members()
	for _, i := range l.random.Perm(len(nodes)) {
		nodes[i].receive("tls")
	}
	s.monitor.Reload()
	for _, n := range nodes {
		l.Await(n.checkPresented)
	}
	n := nodes[l.random.IntN(len(nodes))]
	n.stop()
	n.start()
}

func (l *life) replaceDisk() {
	s := l.cluster
	voters := s.voters()
	n := voters[l.random.IntN(len(voters))]
	n.stop()
	suite.Must(l.T, hosts.Unmount(n.Process), hosts.CreateDisk(n.Process, diskBytes))
	s.Do(replaceNode.Naming("kafka3", n.Name))
	n.format()
	n.start()
	l.Await(s.checkVoters)
}

// cutPower is not planned: until the cluster has recovered, clients may fail and alerts may fire.
func (l *life) cutPower() {
	l.cluster.cutPower()
	l.cluster.recover()
	l.Await(l.load.progress())
	if err := l.load.failures.Take(); err != nil {
		l.Logf("excused by the outage: %v", err)
	}
}

// recover starts the servers after a power cut, and waits for the end of its alerts.
func (s *site) recover() {
	s.startAll()
	s.monitor.excuseOutage()
}
