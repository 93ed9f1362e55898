package serve

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/textfile"
	"github.com/kalda/kalda/internal/server/storage"
)

// devPorts are the loopback ports of one Kafka node and one ZooKeeper server.
type devPorts struct {
	broker, controller, http                int
	zkClient, zkQuorum, zkElection, zkAdmin int
}

// devCluster is the folder of a local cluster. It holds ordinary configuration files, written once, so that
// a user can edit them or run each server as a process of its own. Their paths are relative to the working
// directory, so that the folder can be moved or copied.
type devCluster struct {
	dir       string
	ports     []devPorts // of node 1, 2 and so on
	overrides []string
	clusterID string // set by open
}

// open creates the folder, or checks that it holds a cluster of the same size: with other voters, servers
// without data could outvote those that have it.
func (c *devCluster) open() error {
	file := filepath.Join(c.dir, "cluster.properties")
	if err := createOnce(file, fmt.Sprintf("nodes=%d\ncluster.id=%s\n", len(c.ports),
		storage.RandomUUID())); err != nil {
		return err
	}
	data, err := schema.ReadFile(file)
	if err != nil {
		return err
	}
	saved, err := textfile.Properties(data)
	if err != nil {
		return textfile.InFile(file, err)
	}
	if n := saved["nodes"]; n != strconv.Itoa(len(c.ports)) {
		return fmt.Errorf("%s: this cluster has %s nodes; use --nodes %[2]s, or run in another folder", file, n)
	}
	c.clusterID = saved["cluster.id"]
	return nil
}

const devKafkaFile = `process.roles=broker,controller
node.id=%d
listeners=PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d
kalda.http.listener=127.0.0.1:%d
controller.listener.names=CONTROLLER
controller.quorum.voters=%s
log.dirs=%s
default.replication.factor=%[7]d
offsets.topic.replication.factor=%[7]d
transaction.state.log.replication.factor=%[7]d
share.coordinator.state.topic.replication.factor=%[7]d
min.insync.replicas=2
group.initial.rebalance.delay.ms=0
`

// prepareKafka loads a node's configuration, after writing it and formatting its folder if they are new.
func (c *devCluster) prepareKafka(id int) (*config.Server, config.Warnings, error) {
	var voters []string
	for i, ports := range c.ports {
		voters = append(voters, fmt.Sprintf("%d@127.0.0.1:%d", i+1, ports.controller))
	}
	dir, own := filepath.Join(c.dir, fmt.Sprintf("kafka-%d", id)), c.ports[id-1]
	text := fmt.Sprintf(devKafkaFile, id, own.broker, own.controller, own.http, strings.Join(voters, ","),
		textfile.Escape(dir), min(len(c.ports), 3))
	if err := createOnce(dir+".properties", text); err != nil {
		return nil, nil, err
	}
	// All nodes stop together, so there is nobody to hand leaderships to.
	overrides := append([]string{"controlled.shutdown.enable=false"}, c.overrides...)
	cfg, warnings, err := config.Load(dir+".properties", overrides)
	if err != nil {
		return nil, nil, err
	}
	n := storage.Node{
		ID: cfg.NodeID, Controller: cfg.Controller, LogDirs: cfg.LogDirs, MetadataDir: cfg.MetadataLogDir,
		StaticVoters: len(cfg.Voters) > 0,
	}
	if _, err = storage.Check(vfs.OS(), &n, c.clusterID); errors.Is(err, storage.ErrNotFormatted) {
		err = storage.Format(vfs.OS(), &storage.Options{Node: n, ClusterID: c.clusterID, Ignore: true}, io.Discard)
	}
	return cfg, warnings, err
}

const devZooKeeperFile = `tickTime=2000
initLimit=10
syncLimit=5
dataDir=%s
clientPortAddress=127.0.0.1
clientPort=%d
admin.serverAddress=127.0.0.1
admin.serverPort=%d
`

// prepareZooKeeper loads a server's configuration, after writing it and myid if they are new.
func (c *devCluster) prepareZooKeeper(id int, getenv func(string) string) (*zoocfg.Config, []string, error) {
	dir, own := filepath.Join(c.dir, fmt.Sprintf("zookeeper-%d", id)), c.ports[id-1]
	var text strings.Builder
	fmt.Fprintf(&text, devZooKeeperFile, textfile.Escape(dir), own.zkClient, own.zkAdmin)
	for i, ports := range c.ports {
		fmt.Fprintf(&text, "server.%d=127.0.0.1:%d:%d\n", i+1, ports.zkQuorum, ports.zkElection)
	}
	err := errors.Join(createOnce(dir+".cfg", text.String()), createOnce(filepath.Join(dir,
		"myid"), fmt.Sprintln(id)))
	if err != nil {
		return nil, nil, err
	}
	return LoadZooKeeper([]string{dir + ".cfg"}, getenv)
}

// createOnce writes a file unless it exists.
func createOnce(path, text string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if errors.Is(err, os.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}
