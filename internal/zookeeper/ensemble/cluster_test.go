package ensemble

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/transport/memnet"
	"github.com/kalda/kalda/internal/zookeeper/admin"
)

// cluster is whole servers in one process, on a fake clock, an in-memory network and in-memory disks.
type cluster struct {
	t       *testing.T
	net     *memnet.Network
	members []*member
	crashes uint64

	logMu sync.Mutex
	log   bytes.Buffer
}

type member struct {
	*Server // nil while it is down
	c       *cluster
	name    string
	dir     string
	flags   string // for the JVM
	disk    *vfs.Mem
	faults  *vfstest.Faults
	sockets faultySockets // applies from the next start on
}

// With these, initLimit is 5 s and syncLimit 2 s.
var clusterConfig = []string{
	"tickTime=500", "initLimit=10", "syncLimit=4", "maxSessionTimeout=600000", "preAllocSize=16",
	"4lw.commands.whitelist=*", "maxClientCnxns=0",
}

func serverLine(id int) string {
	return fmt.Sprintf("server.%d=zk%[1]d:2888:3888:participant;0.0.0.0:2181", id)
}

func observerLine(id int) string {
	return strings.Replace(serverLine(id), "participant", "observer", 1)
}

func serverLines(n int) (lines string) {
	for id := 1; id <= n; id++ {
		lines += serverLine(id) + "\n"
	}
	return lines
}

// withCluster runs a test on n running servers. config has more lines for zoo.cfg.
func withCluster(t *testing.T, n int, config string, test func(*testing.T, *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, net: memnet.New()}
		c.net.SetLatency(time.Millisecond)
		defer func() {
			for _, m := range c.running() {
				_ = m.Stop()
			}
			if t.Failed() {
				t.Log(c.log.String()[max(0, c.log.Len()-6000):])
			}
		}()
		for id := 1; id <= n; id++ {
			c.add(id, serverLines(n)+config).start()
		}
		test(t, c)
	})
}

// add configures a server on the next host: zk1, zk2 and so on.
func (c *cluster) add(myid int, config string) *member {
	m := &member{c: c, name: fmt.Sprint("zk", len(c.members)+1), dir: c.t.TempDir(), disk: vfs.NewMem()}
	c.members = append(c.members, m)
	c.check(os.WriteFile(filepath.Join(m.dir, "myid"), fmt.Append(nil, myid), 0o600))
	m.configure(config)
	return m
}

func (c *cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (m *member) configure(config string) {
	text := strings.Join(clusterConfig, "\n") + "\ndataDir=" + m.dir + "\n" + config
	m.c.check(os.WriteFile(filepath.Join(m.dir, "zoo.cfg"), []byte(text), 0o600))
}

func (m *member) tryStart() error {
	cfg, _, err := zoocfg.Load(filepath.Join(m.dir, "zoo.cfg"), m.flags)
	if err != nil {
		return err
	}
	m.faults = vfstest.NewFaults(m.disk)
	log := slog.New(slog.NewTextHandler(lockedWriter{&m.c.logMu, &m.c.log}, nil)).With("host", m.name)
	m.sockets.Network = m.c.net.Host(m.name)
	m.Server, err = Start(m.c.t.Context(), Options{Config: cfg, Log: log, FS: m.faults, Network: m.sockets})
	return err
}

func (m *member) start() *member {
	m.c.t.Helper()
	m.c.check(m.tryStart())
	return m
}

// crash loses what is not synced. The other servers see the connections break.
func (m *member) crash() {
	m.c.net.Host(m.name).Kill()
	m.loseUnsyncedData()
}

// powerOff crashes servers at one moment and in silence.
func (c *cluster) powerOff(members ...*member) {
	for _, m := range members {
		c.net.Host(m.name).PowerOff()
	}
	for _, m := range members {
		m.loseUnsyncedData()
	}
}

func (m *member) loseUnsyncedData() {
	m.c.crashes++
	m.disk = m.disk.AfterPowerLoss(m.c.crashes)
	_ = m.Stop()
	m.Server = nil
}

// stallDisk blocks the syncs of the log until resume is called.
func (m *member) stallDisk() (resume func()) {
	gate := make(chan struct{})
	m.faults.Watch(func(_ int, op vfstest.Op, name string) {
		if op == vfstest.OpSync && strings.Contains(name, "/log.") {
			<-gate
		}
	})
	return sync.OnceFunc(func() { close(gate) })
}

func (c *cluster) running() []*member {
	return slices.DeleteFunc(slices.Clone(c.members), func(m *member) bool { return m.Server == nil })
}

func (m *member) inQuorum() bool {
	s := m.service.Load()
	return s.refusal != noQuorum && !s.readOnly
}

// settle waits until the given servers, or else all running ones, serve one tree under one leader.
func (c *cluster) settle(members ...*member) (leader *member, learners []*member) {
	c.t.Helper()
	if members == nil {
		members = c.running()
	}
	eventually(c.t, "one leader and one tree", func() bool {
		time.Sleep(20 * time.Millisecond)
		leader, learners = nil, nil
		for _, m := range members {
			if !m.inQuorum() || m.View().Zxid() != members[0].View().Zxid() {
				return false
			}
			if m.Role().Mode == admin.Leader {
				leader = m
			} else {
				learners = append(learners, m)
			}
		}
		return len(learners) == len(members)-1
	})
	for _, m := range members {
		if m.View().Digest() != leader.View().Digest() || m.metrics.DigestMismatches.Load() > 0 {
			c.t.Fatalf("%s has another tree than its leader", m.name)
		}
	}
	return leader, learners
}

func (c *cluster) awaitLog(text string) {
	c.t.Helper()
	eventually(c.t, "a log line with: "+text, func() bool {
		time.Sleep(20 * time.Millisecond)
		c.logMu.Lock()
		defer c.logMu.Unlock()
		return bytes.Contains(c.log.Bytes(), []byte(text))
	})
}

// cutOff partitions a server from the others. Clients still reach it.
func (m *member) cutOff() {
	for _, other := range m.c.members {
		if other != m {
			m.c.net.Partition(m.name, other.name)
		}
	}
}

func (m *member) dial(port int) *client {
	m.c.t.Helper()
	nc, err := m.c.net.Host("client").Dial(m.c.t.Context(), fmt.Sprint(m.name, ":", port))
	m.c.check(err)
	return &client{t: m.c.t, nc: nc}
}

func (m *member) connect(r jute.ConnectRequest) (*client, jute.ConnectResponse) {
	m.c.t.Helper()
	c := m.dial(2181)
	return c, c.connect(&r)
}

func (m *member) session() *client {
	m.c.t.Helper()
	c, _ := m.connect(jute.ConnectRequest{Timeout: 600000})
	return c
}

// resume moves a session here. The new client's session is 0 if it has expired.
func (m *member) resume(old *client) *client {
	m.c.t.Helper()
	c, _ := m.connect(jute.ConnectRequest{Timeout: old.timeout, SessionID: old.session, Password: old.passwd})
	return c
}

func (m *member) refusesSessions() bool {
	c := m.dial(2181)
	c.write(frameOf((&jute.ConnectRequest{Timeout: 30000}).Append(nil)))
	_, err := c.read()
	return err != nil
}

func (m *member) has(path string) bool {
	_, ok := m.View().Lookup(path)
	return ok
}

func (c *client) fill(n int) {
	c.t.Helper()
	for range n {
		c.create("/n", "", jute.FlagPersistentSequential)
	}
}
