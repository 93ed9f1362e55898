package daemon

import (
	"fmt"

	"github.com/kalda/kalda/internal/tool/cli"
)

const zooKeeperUsage = `Usage: zookeeper [zoo.cfg]
       zookeeper port dataDir [tickTime [maxClientCnxns]]

Starts a ZooKeeper server and runs until it is stopped with Ctrl-C or a signal. Without arguments it
listens on port 2181 and keeps its data in ./data-zookeeper.
System properties (-Dzookeeper.*) are read from KAFKA_OPTS, SERVER_JVMFLAGS, JVMFLAGS and the other
variables that Apache's scripts pass to Java.
`

// ServeZooKeeper starts a ZooKeeper server. It takes the same arguments as Apache's server.
func ServeZooKeeper(env *cli.Env, args []string) int {
	if len(args) == 1 && (args[0] == "--help" || args[0] == "-h" || args[0] == "-help") {
		fmt.Fprint(env.Out, zooKeeperUsage)
		return 0
	}
	return env.Servers.RunZooKeeper(args)
}
