package serve

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/server/node"
)

// MaxDevNodes is the largest cluster that Dev runs.
const MaxDevNodes = 9

// Dev runs as many Kafka nodes as ZooKeeper servers in this process, and returns the exit code. The
// overrides apply to every Kafka node.
func Dev(nodes int, overrides []string) int {
	p := newProcess()
	if nodes == 1 {
		return p.runPair(nil, overrides)
	}
	c := devCluster{dir: "data-cluster", overrides: overrides}
	for i := range nodes {
		c.ports = append(c.ports, devPorts{
			broker: 9092 + 100*i, controller: 9093 + 100*i, http: 9404 + i,
			zkClient: 2181 + i, zkQuorum: 2888 + i, zkElection: 3888 + i, zkAdmin: 8080 + i,
		})
	}
	return p.runCluster(&c)
}

// runPair runs one node and one standalone ZooKeeper server, both with their built-in configuration.
func (p *process) runPair(zkArgs, overrides []string) int {
	cfg, warnings, err := LoadZooKeeper(zkArgs, p.getenv)
	if err != nil {
		fmt.Fprintln(p.errs, err)
		return 1
	}
	return p.runKafka("", overrides, p.zooKeeperStarter(cfg, zooKeeperLog(p.out, warnings)))
}

func (p *process) runCluster(c *devCluster) int {
	log := obs.NewLogs(p.out, slog.LevelInfo).Named("dev")
	starters, err := p.clusterStarters(c, log)
	if err != nil {
		fmt.Fprintln(p.errs, err)
		return 1
	}
	return p.run(log, starters...)
}

func (p *process) clusterStarters(c *devCluster, log *slog.Logger) ([]starter, error) {
	if err := c.open(); err != nil {
		return nil, err
	}
	var starters []starter
	var memoryShare int64
	var brokerAddrs, zkAddrs []string
	for id := 1; id <= len(c.ports); id++ {
		kafka, warnings, err := c.prepareKafka(id)
		if err != nil {
			return nil, err
		}
		logWarnings(log, warnings)
		if id == 1 {
			memoryShare = limitMemory(kafka, log) / int64(len(c.ports))
		}
		zoo, warnings, err := c.prepareZooKeeper(id, p.getenv)
		if err != nil {
			return nil, err
		}
		logs := kafkaLogs(prefixWriter{p.out, fmt.Sprintf("kafka-%d", id)}, kafka)
		zooLog := zooKeeperLog(prefixWriter{p.out, fmt.Sprintf("zookeeper-%d", id)}, warnings)
		starters = append(starters,
			p.kafkaStarter(node.Options{Config: kafka, Logs: logs, MemoryLimit: memoryShare}),
			p.zooKeeperStarter(zoo, zooLog))
		for _, l := range kafka.BrokerListeners {
			brokerAddrs = append(brokerAddrs, net.JoinHostPort(cmp.Or(l.Host, "0.0.0.0"), strconv.Itoa(l.Port)))
		}
		zkAddrs = append(zkAddrs, zoo.ClientAddr)
	}
	brokers := strings.Join(brokerAddrs, ",")
	first, _, _ := strings.Cut(brokers, ",")
	p.banner = fmt.Sprintf("\nKalda is running %d nodes. Data and configuration are in %s.\n"+
		"Kafka listens on %s.\nZooKeeper listens on %s.\n%s",
		len(c.ports), c.dir, brokers, strings.Join(zkAddrs, ","), kafkaExamples(first))
	return starters, nil
}

// prefixWriter marks each write, which is one line of a log, with the name of its server.
type prefixWriter struct {
	out  io.Writer
	name string
}

func (w prefixWriter) Write(line []byte) (int, error) {
	if _, err := fmt.Fprintf(w.out, "%-11s | %s", w.name, line); err != nil {
		return 0, err
	}
	return len(line), nil
}
