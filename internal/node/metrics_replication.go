package node

import "github.com/kalda/kalda/internal/obs"

// registerReplication exposes the state of the hosted replicas.
func (n *Node) registerReplication() {
	n.reg.OnScrape(func(emit func(obs.Sample)) {
		c := n.broker.Host().Counts()
		count := func(name, help string, value int) {
			emit(obs.Sample{Desc: gauge(replicaManager+name, help), Value: float64(value)})
		}
		count("partitioncount", "Partitions hosted.", c.Partitions)
		count("leadercount", "Partitions led.", c.Leaders)
		count("catchingupleadercount", "Partitions that must catch up before this broker leads them.", c.CatchingUp)
		count("offlinereplicacount", "Replicas whose log is unavailable.", c.Offline)
		count("underreplicatedpartitions", "Partitions led with replicas out of sync.", c.UnderReplicated)
		count("underminisrpartitioncount", "Partitions below min.insync.replicas.", c.UnderMinISR)
		count("atminisrpartitioncount", "Partitions at exactly min.insync.replicas.", c.AtMinISR)
		count("reassigningpartitions", "Partitions led that are being reassigned.", c.Reassigning)
		maxLag, failing := n.broker.Host().Fetchers().Stats()
		fetchers := func(name, help string, value float64) {
			desc := gauge("kafka_server_replicafetchermanager_"+name, help, "clientId")
			emit(obs.Sample{Desc: desc, Values: []string{"Replica"}, Value: value})
		}
		fetchers("maxlag", "Most offsets by which a follower trails its leader.", float64(maxLag))
		fetchers("failedpartitionscount", "Followers whose fetches keep failing.", float64(failing))
	})
	b, p := &n.metrics.broker, &n.metrics.broker.Partition
	n.reg.Counter(counter(replicaManager+"isrshrinks_total", "Times that an ISR shrank."), &p.ISRShrinks)
	n.reg.Counter(counter(replicaManager+"isrexpands_total", "Times that an ISR grew."), &p.ISRExpands)
	n.reg.Counter(counter(replicaManager+"failedisrupdates_total",
		"ISR changes that failed."), &p.FailedISRUpdates)
	n.reg.Counter(counter(replicaManager+"truncations_total", "Truncations by followers."), &p.Truncations)
	n.reg.Counter(counter(topicMetrics+"replicationbytesin_total", "Bytes fetched from leaders."),
		&b.ReplicationBytesIn)
	n.reg.Counter(counter(topicMetrics+"replicationbytesout_total", "Bytes sent to followers."),
		&b.ReplicationBytesOut)
}
