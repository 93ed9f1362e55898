package setup

import "strconv"

// ChartSettings returns the settings that the Helm chart shares with `kalda init`, in the groups that the
// chart's values select. Addresses, paths and logins are the chart's own. The chart holds the result as
// files/settings.json, which a test keeps current.
func ChartSettings() map[string]map[string]string {
	node := Node{ID: 1, Host: "pod", Rack: "rack", Voter: true}
	kafka := (&Cluster{Nodes: []Node{node}}).Settings(node)
	zooKeeper := (&Cluster{Nodes: []Node{node}, ZooKeeper: true}).Settings(node)
	groups := map[string]map[string]string{
		"timeouts": File{Timeouts()}.Values(),
		"voters":   kafka.pick("controller.quorum.auto.join.enable"),
		"racks":    kafka.pick("replica.selector.class"),
		"acls":     kafka.pick("authorizer.class.name"),
		"zookeeper": zooKeeper.pick(
			"tickTime", "initLimit", "syncLimit", "autopurge.purgeInterval", "admin.enableServer",
		),
		"zookeeperTLS": zooKeeper.pick("ssl.quorum.clientHostnameVerification"),
	}
	for brokers := 1; brokers <= 3; brokers++ {
		groups["brokers"+strconv.Itoa(brokers)] = File{Replication(brokers)}.Values()
	}
	return groups
}

func (f File) pick(keys ...string) map[string]string {
	all, picked := f.Values(), map[string]string{}
	for _, key := range keys {
		picked[key] = all[key]
	}
	return picked
}
