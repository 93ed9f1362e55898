//go:build processes && linux

package drills

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"

	"github.com/kalda/kalda/internal/kafka/authn"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/test/launch"
)

// quickSettings shorten the waits that are not under test.
const quickSettings = `
offsets.topic.num.partitions=2
transaction.state.log.num.partitions=2
group.initial.rebalance.delay.ms=0
log.retention.check.interval.ms=1000
log.initial.task.delay.ms=0
log.segment.delete.delay.ms=0
`

// shortTimeouts are removed, as the checklist advises for machines that pause: the drills share their cores.
var shortTimeouts = regexp.MustCompile(`(?m)^(broker|controller\.quorum)\..*\.ms=.*\n`)

// subnets gives each cluster its own loopback addresses.
var subnets atomic.Int32

// initFolder runs kalda init, and gives each node its disks.
func (d *drill) initFolder(name string, count int, settings string) (nodes []*launch.Kafka) {
	subnet := subnets.Add(1)
	for id := 1; id <= count; id++ {
		host := fmt.Sprintf("127.1.%d.%d", subnet, id)
		k := d.NewKafka(host, launch.Kalda, id)
		k.Host, k.Port, k.ControllerPort, k.HTTPPort = host, 9092, 9093, 9404
		k.ConfigFile = filepath.Join(d.Work, name, host, "server.properties")
		k.Data = d.mountDisk(filepath.Join(k.Dir, "kafka"))
		d.mountDisk(filepath.Join(k.Dir, "metadata"))
		nodes = append(nodes, k)
	}
	hosts := launch.List(nodes, func(k *launch.Kafka) string { return k.Host })
	d.must(d.Run(d.Work, nil, d.Kalda, "init", name, "--nodes", hosts, "--data", d.Work+"/{host}"))
	for _, k := range nodes {
		text, err := os.ReadFile(k.ConfigFile)
		d.must(err, k.WriteConfig(shortTimeouts.ReplaceAllString(string(text), "")+quickSettings+settings))
	}
	return nodes
}

// logIn returns the administrator's access to a node from initFolder.
func (d *drill) logIn(k *launch.Kafka) access {
	folder := filepath.Dir(filepath.Dir(k.ConfigFile))
	a := access{address: k.Address(), profile: filepath.Join(folder, "admin.properties")}
	a.flags = []string{"--bootstrap-server", a.address, "--command-config", a.profile}
	props, err := kclient.LoadProps(io.Discard, a.profile)
	d.must(err)
	a.security, err = authn.NewClient(props, nil)
	d.must(err)

	authority, err := os.ReadFile(filepath.Join(folder, "ca.crt"))
	d.must(err)
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(authority)
	a.transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trusted}}
	_, password, _ := strings.Cut(props["sasl.jaas.config"], "password=")
	user := url.UserPassword("admin", strings.Trim(password, `";`))
	a.console = url.URL{Scheme: "https", User: user, Host: k.HTTPAddress()}
	return a
}

func (d *drill) start(nodes ...*launch.Kafka) {
	for _, k := range nodes {
		d.must(d.Run(k.Dir, nil, d.Kalda, "storage", "format", "-c", k.ConfigFile))
	}
	for _, k := range nodes {
		d.must(k.Launch())
	}
	for _, k := range nodes {
		d.awaitReady(k, d.logIn(k))
	}
}

// startCluster starts nodes that are brokers and controllers, and observes them through the first.
func (d *drill) startCluster(count int, settings ...string) []*launch.Kafka {
	nodes := d.initFolder("cluster", count, strings.Join(settings, "\n"))
	d.access = d.logIn(nodes[0])
	d.start(nodes...)
	return nodes
}

// startControllers starts three nodes that are only controllers, and observes them through one broker.
func (d *drill) startControllers() []*launch.Kafka {
	nodes := d.initFolder("cluster", 4, launch.OneReplica+"default.replication.factor=1\nmin.insync.replicas=1")
	for _, k := range nodes[:3] {
		listeners := "listeners=CONTROLLER://" + k.ControllerAddress() + "\n"
		d.must(k.AppendConfig("process.roles=controller\n" + listeners + "advertised." + listeners))
	}
	d.access = d.logIn(nodes[3])
	d.start(nodes...)
	return nodes[:3]
}
