//go:build processes

package lifecycle

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/kalda/kalda/test/hosts"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/operator"
	"github.com/kalda/kalda/test/suite"
)

// machineNames are the hosts of the manual's examples. A machine's index determines its address.
var machineNames = strings.Fields("kafka1 kafka2 kafka3 kafka4 standby1 standby2 standby3 new1 new2 new3")

const diskBytes = 2 << 30

func addressOf(machine string) string {
	return fmt.Sprint(hosts.Subnet, ".", 10+slices.Index(machineNames, machine))
}

// site is one cluster that kalda init has made.
type site struct {
	*operator.Site
	prefix    string // of its machines' names
	nodes     atomic.Pointer[[]*node]
	monitor   *monitor
	strangers []stranger
}

func (s *site) members() []*node { return *s.nodes.Load() }

func (s *site) voters() []*node {
	return slices.DeleteFunc(slices.Clone(s.members()), func(n *node) bool { return !n.voter })
}

func (s *site) setMembers(nodes []*node) { s.nodes.Store(&nodes) }

// node is a machine and its server. Its folder holds the copy of init's folder, bin/kalda and the disk.
type node struct {
	*launch.Process
	site  *site
	id    int
	voter bool
}

// newMachine returns a machine with today's binary, and an empty disk at /var/lib/kalda.
func (s *site) newMachine(id int, voter bool) *node {
	const enter = `mount -t tmpfs tmpfs /var/lib; mkdir /var/lib/kalda; mount --bind data /var/lib/kalda
		PATH=$PWD/bin:$PATH; cd config; exec "$@"`
	n := &node{s.NewProcess(fmt.Sprint(s.prefix, id)), s, id, voter}
	suite.Must(s.T, hosts.Create(n.Process, addressOf(n.Name), slices.Index(machineNames, n.Name)))
	suite.Must(s.T, hosts.CreateDisk(n.Process, diskBytes))
	n.Wrapper = append(n.Wrapper, "sh", "-ec", enter, "sh")
	n.install(s.Kalda)
	return n
}

func (n *node) address(port string) string { return net.JoinHostPort(n.Name, port) }

// replicas returns the node's folders of the payments.
func (n *node) replicas() []string {
	folders, err := filepath.Glob(filepath.Join(n.Dir, "data", "kafka", payments+"-?"))
	suite.Must(n.site.T, err)
	return folders
}

func (n *node) directoryID() string {
	properties, err := os.ReadFile(filepath.Join(n.Dir, "data", "metadata", "meta.properties"))
	suite.Must(n.site.T, err)
	_, rest, _ := strings.Cut(string(properties), "directory.id=")
	return strings.Fields(rest)[0]
}

func (n *node) install(binary string) {
	suite.Must(n.site.T, hosts.Script(n.Dir, "mkdir -p bin; ln -sf '%s' bin/kalda", binary))
}

// format copies the node's folder to its machine, and formats the disk.
func (n *node) format() {
	s := n.site
	suite.Must(s.T, os.RemoveAll(filepath.Join(n.Dir, "config")))
	suite.Must(s.T, s.Run(n.Dir, nil, "cp", "-a", s.Path(n.Name), "config"))
	suite.Must(s.T, s.Run(n.Dir, nil, slices.Concat(n.Wrapper, s.Shell(n.Name, operator.FormatNode))...))
}

// receive copies a part of the node's folder to its machine again.
func (n *node) receive(name string) {
	suite.Must(n.site.T, n.site.Run(n.Dir, nil, "cp", "-r", n.site.Path(n.Name, name), "config"))
}

func (n *node) launch() {
	suite.Must(n.site.T, n.Spawn(nil, n.site.Shell(n.Name, operator.StartNode)...))
}

// start starts the server, and waits until it is ready. Strangers try it meanwhile.
func (n *node) start() {
	ctx, cancel := context.WithCancel(n.site.Ctx)
	defer cancel()
	intrusion := make(chan error, 1)
	n.launch()
	go func() { intrusion <- n.watchStart(ctx) }()
	n.awaitReady()
	cancel()
	suite.Must(n.site.T, <-intrusion)
}

func (n *node) awaitReady() {
	s := n.site
	suite.Must(s.T, n.AwaitPort(n.address(consolePort)))
	ready := operator.AwaitReadiness.Set("ID", n.id)
	s.Do(ready.Naming("//kafka", "//"+s.prefix).Naming("cluster/", s.Name+"/"))
}

// stop is a planned stop.
func (n *node) stop() {
	n.site.Admin(operator.CanStop.Set("ID", n.id))
	suite.Must(n.site.T, n.Stop(syscall.SIGTERM), n.ExitError())
}

// cutPower discards whatever the machines have not synced. They boot again, but their servers do not start.
func (s *site) cutPower() {
	s.Logf("the power of %s fails", s.Name)
	suite.Must(s.T, launch.Each(s.members(), (*node).Kill))
	for _, n := range s.members() {
		suite.Must(s.T, hosts.ControlDisk(n.Process, hosts.ShutDown))
	}
	for _, n := range s.members() {
		suite.Must(s.T, hosts.Unmount(n.Process), hosts.Boot(n.Process))
	}
}

func (s *site) startAll() {
	for _, n := range s.members() {
		n.launch()
	}
	for _, n := range s.members() {
		n.awaitReady()
	}
}

// dismantle ends a site that the test no longer needs.
func (s *site) dismantle() {
	suite.Must(s.T, s.monitor.Kill(), launch.Each(s.members(), (*node).Kill))
}

// certificate loads the "server" or the "peer" certificate from init's folder.
func (n *node) certificate(kind string) tls.Certificate {
	file := n.site.Path(n.Name, "tls", fmt.Sprintf("%s-%d.pem", kind, n.id))
	pair, err := tls.LoadX509KeyPair(file, file)
	suite.Must(n.site.T, err)
	return pair
}

// checkPresented passes if every port presents the certificate of init's folder.
func (n *node) checkPresented() error {
	peer := stranger{certificates: []tls.Certificate{n.certificate("peer")}}
	for _, port := range allPorts {
		if port == quorumPort && !n.voter {
			continue
		}
		want := n.certificate("server")
		if slices.Contains(nodePorts, port) {
			want = n.certificate("peer")
		}
		conn, err := tls.DialWithDialer(&net.Dialer{Timeout: clientLimit}, "tcp", n.address(port), peer.tlsConfig())
		if err != nil {
			return err
		}
		presented := conn.ConnectionState().PeerCertificates[0]
		conn.Close()
		if !bytes.Equal(presented.Raw, want.Leaf.Raw) {
			return fmt.Errorf("%s presents an old certificate", n.address(port))
		}
	}
	return nil
}
