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
		count("offlinereplicacount", "Replicas whose log is unavailable.", c.Offline)
		count("underreplicatedpartitions", "Partitions led with replicas out of sync.", c.UnderReplicated)
		count("underminisrpartitioncount", "Partitions below min.insync.replicas.", c.UnderMinISR)
		count("atminisrpartitioncount", "Partitions at exactly min.insync.replicas.", c.AtMinISR)
		count("reassigningpartitions", "Partitions led that are being reassigned.", c.Reassigning)
	})
}
