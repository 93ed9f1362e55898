package doctor

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/kafka/storage"
	"github.com/kalda/kalda/internal/transport"
)

// testNode is a node's configuration, data directory and fake Host. It is healthy until a test breaks it.
type testNode struct {
	t       *testing.T
	dir     string
	conf    map[string]string
	host    Host
	options Options
}

func newHealthyNode(t *testing.T) *testNode {
	t.Helper()
	p := &testNode{t: t, dir: t.TempDir(), host: *LocalHost()}
	p.conf = map[string]string{
		"process.roles": "broker,controller", "node.id": "1", "controller.listener.names": "CONTROLLER",
		"listeners":                "PLAINTEXT://127.0.0.1:40011,CONTROLLER://127.0.0.1:40012",
		"controller.quorum.voters": "1@localhost:40012", "log.dirs": p.dataDir(0),
	}
	p.host.Getenv = func(string) string { return "" }
	p.host.CommandLine = func(int) string { return "" }
	p.host.LookupHost = func(_ context.Context, name string) ([]string, error) {
		if name == "nowhere" {
			return nil, &net.DNSError{Err: "no such host", Name: name}
		}
		return []string{"10.0.0.1"}, nil
	}
	p.host.SendRequest = func(context.Context, transport.Network, string, kmsg.Request) (kmsg.Response, error) {
		return nil, errors.ErrUnsupported
	}
	p.host.TryListen = func(string) error { return nil }
	p.host.TryDial = func(context.Context, string) error { return nil }
	p.host.HTTPDate = func(context.Context, string, *tls.Config) (time.Time, error) {
		return time.Time{}, errors.ErrUnsupported
	}
	p.host.OpenFileLimit = func() (uint64, error) { return 100_000, nil }
	p.host.ClockSynced = func() (bool, error) { return true, nil }
	p.host.Volume = func(string) (Volume, error) {
		return Volume{Kind: "ext4", Free: 1 << 40, Total: 1 << 41, Inodes: 1000, FreeInodes: 900}, nil
	}
	p.host.CheckWritable = func(string) error { return nil }
	p.host.LockHolder = func(string) (int, bool, error) { return 0, false, fs.ErrNotExist }
	p.format(0, "c", 1, "AAAAAAAAAAAAAAAAAAAAAQ")
	for name, b := range cleanDirFiles() {
		p.write(p.path(name), string(b))
	}
	return p
}

func (p *testNode) dataDir(i int) string { return filepath.Join(p.dir, fmt.Sprint("data", i)) }

func (p *testNode) path(elem ...string) string {
	return filepath.Join(append([]string{p.dataDir(0)}, elem...)...)
}

func (p *testNode) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *testNode) format(i int, cluster string, node int32, id string) {
	p.t.Helper()
	p.write(filepath.Join(p.dataDir(i), "meta.properties"),
		fmt.Sprintf("version=1\ncluster.id=%s\nnode.id=%d\ndirectory.id=%s\n", cluster, node, id))
}

// cleanDirFiles returns the files of a cleanly closed log directory with a log of several segments. They are
// built once, in memory, to avoid syncs.
var cleanDirFiles = sync.OnceValue(func() map[string][]byte {
	m := vfs.NewMem()
	d, err := seglog.OpenDir(m, "/d", seglog.DirOptions{Logger: slog.New(slog.DiscardHandler)})
	panicOn(err)
	c := seglog.DefaultConfig()
	c.SegmentBytes = 200
	l, err := d.Open(seglog.Spec{Topic: "t", ID: [16]byte{1}, Config: c})
	panicOn(err)
	for i := range 4 {
		b, err := batch.Build(nil, batch.MetaWithoutProducer(batch.Offset(i), 0, 1000),
			[]batch.Record{{Value: make([]byte, 50)}})
		panicOn(err)
		panicOn(l.Append(1000, b))
	}
	panicOn(d.Close(1))
	files := map[string][]byte{}
	for _, dir := range []string{"", "t-0"} {
		ents, err := m.ReadDir(filepath.Join("/d", dir))
		panicOn(err)
		for _, e := range ents {
			if !e.IsDir() {
				files[filepath.Join(dir, e.Name())], err = vfs.ReadFile(m, filepath.Join("/d", dir, e.Name()))
				panicOn(err)
			}
		}
	}
	topic, self := record.UUID{1}, []record.NodeID{1}
	files["__cluster_metadata-0/00000000000000000000.log"], err = batch.Build(nil, batch.MetaWithoutProducer(0, 1, 1000),
		[]batch.Record{
			{Value: record.AppendMetadata(nil, &record.Topic{Name: "t", TopicID: topic}, 0)},
			{OffsetDelta: 1, Value: record.AppendMetadata(nil, &record.Partition{TopicID: topic, Replicas: self, ISR: self}, 0)},
		})
	panicOn(err)
	return files
})

func panicOn(err error) {
	if err != nil {
		panic(err)
	}
}

func (p *testNode) write(name, text string) {
	p.t.Helper()
	p.must(os.MkdirAll(filepath.Dir(name), 0o755))
	p.must(os.WriteFile(name, []byte(text), 0o600))
}

// markCrashed makes the last shutdown look unclean, with a recovery point at offset.
func (p *testNode) markCrashed(offset int) {
	p.t.Helper()
	p.must(os.Remove(p.path(".kafka_cleanshutdown")))
	p.write(p.path("recovery-point-offset-checkpoint"), fmt.Sprintf("0\n1\nt 0 %d\n", offset))
}

// corruptSegment changes a byte near the end of the segment that starts at base.
func (p *testNode) corruptSegment(base int) {
	p.t.Helper()
	name := p.path("t-0", fmt.Sprintf("%020d.log", base))
	b, err := os.ReadFile(name)
	p.must(err)
	b[len(b)-3] ^= 1
	p.must(os.WriteFile(name, b, 0o600))
}

// saveConfig writes the configuration.
func (p *testNode) saveConfig() {
	p.t.Helper()
	var b strings.Builder
	for k, v := range p.conf {
		fmt.Fprintf(&b, "%s=%s\n", k, v)
	}
	p.options.File = filepath.Join(p.dir, "server.properties")
	p.write(p.options.File, b.String())
	p.options.CheckLocalNode, p.options.Host = true, &p.host
}

func (p *testNode) examine() *Report {
	p.t.Helper()
	p.saveConfig()
	return Run(p.t.Context(), &p.options)
}

func TestAHealthyNodeHasNoFindings(t *testing.T) {
	p := newHealthyNode(t)
	p.options.Deep = true
	r := p.examine()
	if len(r.Findings) > 0 || r.ExitCode() != 0 {
		t.Fatalf("%+v", r.Findings)
	}
	if len(r.Checked) < 6 {
		t.Errorf("checked only %q", r.Checked)
	}
}

func TestAStaticVoterNeedsItsHostnameOnlyForOtherListeners(t *testing.T) {
	p := newHealthyNode(t)
	p.useTwoVoters()
	p.conf["controller.listener.names"] = "CONTROLLER,B"
	p.conf["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,B:PLAINTEXT"
	p.conf["advertised.listeners"] = "PLAINTEXT://192.0.2.1:40011"
	p.host.LookupHost = resolveTo()
	for second, needed := range map[string]bool{"B://192.0.2.1:40013": false, "B://:40013": true} {
		p.conf["listeners"] = "PLAINTEXT://:40011,CONTROLLER://:40012," + second
		if found := fmt.Sprint(p.examine().Findings); strings.Contains(found, "names no host") != needed {
			t.Errorf("with %s: %s", second, found)
		}
	}
}

// A freshly formatted directory has no clean-shutdown file, but that does not mean a crash.
func TestAFolderThatWasOnlyFormattedHasNoFindings(t *testing.T) {
	p := newHealthyNode(t)
	p.must(os.RemoveAll(p.dataDir(0)))
	node := storage.Node{ID: 1, Controller: true, StaticVoters: true, LogDirs: []string{p.dataDir(0)}}
	p.must(storage.Format(vfs.OS(), &storage.Options{Node: node, ClusterID: "c"}, new(bytes.Buffer)))
	if r := p.examine(); len(r.Findings) > 0 {
		t.Errorf("%+v", r.Findings)
	}
}

// problemCase is a way to break a node, and the finding that it must cause.
type problemCase struct {
	breakNode func(p *testNode)
	severity  Severity
	check     string
	what      string
	where     string
}

func withSetting(key, value string) func(*testNode) {
	return func(p *testNode) { p.conf[key] = value }
}

func (p *testNode) listenFails(errno syscall.Errno) {
	p.host.TryListen = func(string) error { return &net.OpError{Err: os.NewSyscallError("bind", errno)} }
}

func (p *testNode) changeVolume(change func(v *Volume)) {
	v, _ := p.host.Volume("")
	change(&v)
	p.host.Volume = func(string) (Volume, error) { return v, nil }
}

func (p *testNode) lockBy(pid int, cmd string) {
	p.host.LockHolder = func(string) (int, bool, error) { return pid, true, nil }
	p.host.CommandLine = func(int) string { return cmd }
}

func (p *testNode) useTwoVoters() {
	p.conf["controller.quorum.voters"] = "1@10.0.0.1:40012,2@10.0.0.2:40012"
}

func resolveTo(addrs ...string) func(context.Context, string) ([]string, error) {
	return func(context.Context, string) ([]string, error) {
		if len(addrs) == 0 {
			return nil, &net.DNSError{Err: "no such host"}
		}
		return addrs, nil
	}
}

var configProblems = map[string]problemCase{
	"a bad value":   {withSetting("num.partitions", "many"), Error, "config", "Not a number", "server.properties:"},
	"an empty file": {func(p *testNode) { p.conf = nil }, Error, "config", "process.roles", "server.properties"},
	"an unknown key": {
		withSetting("num.partition", "1"), Warning, "config", "unknown key num.partition",
		"server.properties:",
	},
	"a removed key": {
		withSetting("log.message.format.version", "3.0"), Warning, "config", "was removed",
		"server.properties:",
	},
	"a key without effect": {withSetting("num.io.threads", "99"), Info, "config", "Kalda does not have", "num.io.threads"},
	"a key that is not supported yet": {
		withSetting("log.dir.failure.timeout.ms", "5"), Warning, "config", "no effect in this release",
		"log.dir.failure.timeout.ms",
	},
	"a Java class": {withSetting("metric.reporters", "org.x.Y"), Warning, "jvm", "Java", "metric.reporters"},
	"the JVM's heap": {func(p *testNode) {
		p.host.Getenv = func(k string) string { return map[string]string{"KAFKA_HEAP_OPTS": "-Xmx1g"}[k] }
	}, Info, "jvm", "KAFKA_HEAP_OPTS", "environment"},
	"min.insync.replicas above the replication factor": {
		withSetting("min.insync.replicas", "2"), Error, "replication", "more than", "min.insync",
	},
	"a replication factor of 3 on a single node": {
		withSetting("default.replication.factor", "3"), Warning, "replication", "names no other node",
		"default.replication.factor",
	},
}

var networkProblems = map[string]problemCase{
	"a voter's name": {
		func(p *testNode) { p.useTwoVoters(); p.conf["controller.quorum.voters"] += ",3@nowhere:1" },
		Error, "names", "nowhere does not resolve", "controller.quorum.voters",
	},
	"an advertised name": {
		withSetting("advertised.listeners", "PLAINTEXT://nowhere:1"), Error, "names", "nowhere",
		"advertised.listeners",
	},
	"advertised loopback": {func(p *testNode) {
		p.useTwoVoters()
		p.conf["advertised.listeners"] = "PLAINTEXT://127.0.0.1:1"
	}, Warning, "names", "connect to themselves", "advertised.listeners"},
	"a hostname that doesn't resolve": {func(p *testNode) {
		p.useTwoVoters()
		p.conf["listeners"] = "PLAINTEXT://:40011,CONTROLLER://:40012"
		p.host.LookupHost = resolveTo()
	}, Error, "names", "advertised.listeners names no host", "hostname"},
	"a hostname that is loopback": {func(p *testNode) {
		p.useTwoVoters()
		p.conf["listeners"] = "PLAINTEXT://:40011,CONTROLLER://:40012"
		p.host.LookupHost = resolveTo("127.0.1.1")
	}, Warning, "names", "loopback (127.0.1.1)", "hostname"},
	"a port in use": {
		func(p *testNode) { p.listenFails(syscall.EADDRINUSE) }, Error, "ports", "already in use", "listeners",
	},
	"another machine's address": {
		func(p *testNode) { p.listenFails(syscall.EADDRNOTAVAIL) }, Error, "ports", "no interface", "listeners",
	},
	"a privileged port": {
		func(p *testNode) { p.listenFails(syscall.EACCES) }, Error, "ports", "permission denied", "listeners",
	},
}

var machineProblems = map[string]problemCase{
	"few descriptors": {
		func(p *testNode) { p.host.OpenFileLimit = func() (uint64, error) { return 1024, nil } },
		Warning,
		"limits", "1024 open files", "RLIMIT_NOFILE",
	},
	"no descriptors to spare for partitions": {
		func(p *testNode) { p.host.OpenFileLimit = func() (uint64, error) { return baseOpenFiles, nil } },
		Warning, "limits", "keep reopening segment files", "RLIMIT_NOFILE",
	},
	"too few descriptors": {
		func(p *testNode) { p.host.OpenFileLimit = func() (uint64, error) { return 10, nil } },
		Error, "limits", "10 open files", "RLIMIT_NOFILE",
	},
	"requests larger than memory": {
		withSetting("kalda.memory.limit", "100000000"), Warning, "limits", "are refused",
		"socket.request.max.bytes",
	},
	"a queue larger than memory": {func(p *testNode) {
		p.conf["kalda.memory.limit"], p.conf["queued.max.request.bytes"] = "300000000", "200000000"
	}, Warning, "limits", "leaves too little", "queued.max.request.bytes"},
	"no time service": {
		func(p *testNode) { p.host.ClockSynced = func() (bool, error) { return false, nil } }, Info,
		"clock",
		"no time service", "system clock",
	},
	"files from the future": {func(p *testNode) {
		p.host.Now = func() time.Time { return time.Now().Add(-time.Hour) }
	}, Warning, "clock", "in the future", "data0"},
	"a clock in 1970": {
		func(p *testNode) { p.host.Now = func() time.Time { return time.Unix(1000, 0) } },
		Error,
		"clock", "the clock is wrong", "system clock",
	},
	"low disk space": {
		func(p *testNode) { p.changeVolume(func(v *Volume) { v.Free = 500 << 20 }) }, Warning, "disk",
		"disk space is low", "data0",
	},
	"a full disk": {
		func(p *testNode) { p.changeVolume(func(v *Volume) { v.Free = 0 }) }, Error, "disk", "full",
		"data0",
	},
	"no inodes": {
		func(p *testNode) { p.changeVolume(func(v *Volume) { v.FreeInodes = 1 }) }, Warning, "disk",
		"inodes", "data0",
	},
	"read-only": {
		func(p *testNode) { p.changeVolume(func(v *Volume) { v.ReadOnly = true }) }, Error, "disk",
		"read-only", "data0",
	},
	"nfs": {
		func(p *testNode) { p.changeVolume(func(v *Volume) { v.Kind = "nfs" }) }, Warning, "disk",
		"network", "data0",
	},
	"tmpfs": {
		func(p *testNode) { p.changeVolume(func(v *Volume) { v.Kind = "tmpfs" }) }, Warning, "disk",
		"in memory", "data0",
	},
	"overlay": {
		func(p *testNode) { p.changeVolume(func(v *Volume) { v.Kind = "overlay" }) }, Warning, "disk",
		"container", "data0",
	},
}

var dataDirProblems = map[string]problemCase{
	"locked by a node": {func(p *testNode) { p.lockBy(7, "kalda server") }, Info, "data", "process 7", ".lock"},
	"locked by another program": {
		func(p *testNode) { p.lockBy(7, "rsync -a") }, Warning, "data", "look like a Kafka node", ".lock",
	},
	"locked from another machine": {
		func(p *testNode) { p.lockBy(0, "") }, Warning, "data", "on another machine", ".lock",
	},
	"locked by a process that has ended": {
		func(p *testNode) { p.lockBy(7, "") }, Warning, "data", "no longer seems to exist", ".lock",
	},
	"another user's lock file": {func(p *testNode) {
		p.host.LockHolder = func(string) (int, bool, error) { return 0, false, fs.ErrPermission }
	}, Error, "data", "cannot open the lock file", ".lock"},
	"no write permission": {
		func(p *testNode) { p.host.CheckWritable = func(string) error { return syscall.EACCES } },
		Error,
		"data", "is not writable", "data0",
	},
	"a directory that cannot be created": {func(p *testNode) {
		p.conf["log.dirs"] += "," + p.dataDir(1)
		p.host.CheckWritable = func(string) error { return syscall.EACCES }
	}, Error, "data", "cannot be created", "data1"},
	"a file in place of a directory": {
		func(p *testNode) { p.conf["log.dirs"] += "," + p.path("meta.properties") }, Error,
		"data",
		"not a directory", "meta.properties",
	},
	"not formatted": {
		func(p *testNode) { p.must(os.RemoveAll(p.dataDir(0))) }, Error, "data", "is not formatted", "data0",
	},
	"a new directory": {
		func(p *testNode) { p.conf["log.dirs"] += "," + p.dataDir(1) }, Info, "data", "other directories are", "data1",
	},
	"meta.properties torn": {
		func(p *testNode) { p.write(p.path("meta.properties"), "version") }, Error, "data",
		"cannot read meta.properties", "meta.properties",
	},
	"meta.properties of ZooKeeper": {func(p *testNode) {
		p.write(p.path("meta.properties"), "version=0\nbroker.id=1\n")
	}, Error, "data", "ZooKeeper", "meta.properties"},
	"no cluster": {
		func(p *testNode) { p.write(p.path("meta.properties"), "version=1\nnode.id=1\n") }, Error,
		"data",
		"no cluster.id", "meta.properties",
	},
	"no directory id": {
		func(p *testNode) { p.format(0, "c", 1, "") }, Info, "data", "no directory.id", "meta.properties",
	},
	"another node": {withSetting("node.id", "2"), Error, "config", "2", "server.properties"},
	"another node's data": {
		func(p *testNode) { p.format(0, "c", 7, "x") }, Error, "data", "node.id is 7",
		"meta.properties",
	},
	"another cluster": {func(p *testNode) {
		p.conf["log.dirs"] += "," + p.dataDir(1)
		p.format(1, "d", 1, "x")
	}, Error, "data", "cluster.id is d", "data1"},
	"a copied folder": {func(p *testNode) {
		p.conf["log.dirs"] += "," + p.dataDir(1)
		p.format(1, "c", 1, "AAAAAAAAAAAAAAAAAAAAAQ")
	}, Error, "data", "was copied", "data1"},
	"an incomplete quorum-state": {
		func(p *testNode) { p.write(p.path("__cluster_metadata-0", "quorum-state"), "{}") }, Error,
		"data",
		"a field is missing", "quorum-state",
	},
	"static voters that are no longer configured": {func(p *testNode) {
		p.write(p.path("__cluster_metadata-0", "quorum-state"), `{"leaderEpoch":1,"data_version":0}`)
		delete(p.conf, "controller.quorum.voters")
		p.conf["controller.quorum.bootstrap.servers"] = "localhost:40012"
	}, Error, "data", "there are no voters", "quorum-state"},
	"a static voter that names only bootstrap servers": {func(p *testNode) {
		p.write(p.path("__cluster_metadata-0", "quorum-state"), `{"leaderEpoch":1,"data_version":0}`)
		delete(p.conf, "controller.quorum.voters")
		p.conf["controller.quorum.bootstrap.servers"] = "localhost:40012,localhost:40019"
	}, Warning, "data", "cannot vote", "quorum-state"},
}

var logProblems = map[string]problemCase{
	"an unclean stop": {func(p *testNode) { p.markCrashed(4) }, Info, "data", "was not clean", "data0"},
	"a torn tail": {func(p *testNode) {
		p.markCrashed(3)
		p.corruptSegment(3)
	}, Warning, "data", "not complete batches", "00000000000000000003.log"},
	"zeros at the end": {func(p *testNode) {
		p.markCrashed(3)
		p.must(os.Truncate(p.path("t-0", "00000000000000000003.log"), 5000))
	}, Warning, "data", "zeros", "00000000000000000003.log"},
	"a damaged log": {func(p *testNode) {
		p.options.Deep = true
		p.corruptSegment(0)
	}, Error, "data", "has damaged records", "00000000000000000000.log"},
	"a log cut after the stop": {func(p *testNode) {
		p.must(os.Truncate(p.path("t-0", "00000000000000000003.log"), 0))
	}, Error, "data", "offsets 3 to 3 are missing at the end", "t-0"},
	"a plan that keeps a replica offline": {
		func(p *testNode) { p.must(os.RemoveAll(p.path("t-0"))) }, Info, "data", "1 of 1 replicas: keep offline", "t-0",
	},
	"a journal that is not replayed yet": {func(p *testNode) {
		p.markCrashed(0)
		p.write(p.path(".kalda_journal.0.0000abcd"), "")
	}, Warning, "data", "only in the directory's journal", ""},
	"a bad checkpoint": {
		func(p *testNode) { p.write(p.path("replication-offset-checkpoint"), "7\n") },
		Warning, "data",
		"cannot parse", "replication-offset-checkpoint",
	},
	"bad epochs": {
		func(p *testNode) { p.write(p.path("t-0", "leader-epoch-checkpoint"), "7\n") }, Warning,
		"data",
		"cannot parse", "leader-epoch-checkpoint",
	},
	"a bad topic id": {
		func(p *testNode) { p.write(p.path("t-0", "partition.metadata"), "version: 0\n") },
		Error, "data", "no topic id", "partition.metadata",
	},
	"a bad index": {
		func(p *testNode) { p.write(p.path("t-0", "00000000000000000000.index"), "x") }, Warning,
		"data",
		"index", "00000000000000000000.index",
	},
	"a bad snapshot": {func(p *testNode) {
		p.write(p.path("__cluster_metadata-0", "00000000000000000000-0000000000.checkpoint"), "x")
	}, Error, "data", "snapshot is damaged", ".checkpoint"},
	"a stray": {func(p *testNode) {
		p.must(os.Mkdir(p.path("t-1."+strings.Repeat("0a", 16)+"-stray"), 0o755))
	}, Warning, "data", "stray partition log", "-stray"},
	"a replaced metadata log": {func(p *testNode) {
		p.must(os.Mkdir(p.path("__cluster_metadata-0."+strings.Repeat("0", 32)+"-stray"), 0o755))
	}, Info, "data", "earlier metadata log", "-stray"},
	"a move": {func(p *testNode) {
		p.must(os.Mkdir(p.path("t-1."+strings.Repeat("0a", 16)+"-future"), 0o755))
	}, Info, "data", "unfinished move", "-future"},
}

func TestEveryNodeProblemIsFound(t *testing.T) {
	for _, table := range []map[string]problemCase{
		configProblems, networkProblems, machineProblems, dataDirProblems, logProblems,
	} {
		for name, c := range table {
			t.Run(name, func(t *testing.T) {
				p := newHealthyNode(t)
				c.breakNode(p)
				before := dumpFiles(t, p.dir)
				r := p.examine()
				if !r.has(c.severity, c.check, c.what, c.where) {
					t.Errorf("not found; found %+v", r.Findings)
				}
				if after := dumpFiles(t, p.dir); after != before {
					t.Errorf("files were changed:\n%s\n%s", before, after)
				}
			})
		}
	}
}

// has reports whether there is a finding of severity s, with advice, whose fields contain the given texts.
func (r *Report) has(s Severity, check, what, where string) bool {
	for _, f := range r.Findings {
		if f.Severity == s && strings.Contains(f.Check, check) && strings.Contains(f.Problem, what) &&
			strings.Contains(f.Where, where) && f.Advice != "" {
			return true
		}
	}
	return false
}

// dumpFiles returns the names and contents of all files below dir.
func dumpFiles(t *testing.T, dir string) string {
	t.Helper()
	var b strings.Builder
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() && e.Name() != "server.properties" {
			text, _ := os.ReadFile(path)
			fmt.Fprintf(&b, "%s %q\n", path, text)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestAcceptLoss(t *testing.T) {
	p := newHealthyNode(t)
	p.must(os.RemoveAll(p.path("t-0")))
	for i, want := range []Severity{Error, Warning, Warning} {
		p.options.AcceptLoss = i == 1
		if r := p.examine(); r.Worst() != want || !r.has(want, "data", "folder is missing", "t-0") {
			t.Errorf("run %d: %+v", i, r.Findings)
		}
	}
}

func TestThePortsOfARunningNodeAreNoFinding(t *testing.T) {
	p := newHealthyNode(t)
	p.lockBy(7, "kalda server")
	p.listenFails(syscall.EADDRINUSE)
	if r := p.examine(); r.Worst() != Info {
		t.Errorf("%+v", r.Findings)
	}
}

func TestTheEmbeddedDefaultIsFine(t *testing.T) {
	p := newHealthyNode(t)
	t.Chdir(p.dir)
	r := Run(t.Context(), &Options{CheckLocalNode: true, Host: &p.host})
	if len(r.Findings) != 1 || !r.has(Info, "data", "is not formatted", "data") {
		t.Errorf("%+v", r.Findings)
	}
}

func TestOutput(t *testing.T) {
	r := &Report{Checked: []string{"a"}, Passed: []string{"a"}, Findings: []Finding{
		newFinding(Info, "clock", "x", "i", "d"), newFinding(Error, "data", "y", "e<", "do it"),
		newFinding(Warning, "disk", "z", "w", "d"),
	}}
	var b bytes.Buffer
	r.WriteText(&b, true)
	want := "ok       a\nERROR    data: e<\n         at y\n         -> do it\n" +
		"WARNING  disk: w\n         at z\n         -> d\n" +
		"INFO     clock: i\n         at x\n         -> d\nerrors: 1, warnings: 1, info: 1\n"
	if b.String() != want {
		t.Errorf("%s", b.String())
	}
	b.Reset()
	if err := r.WriteJSON(&b); err != nil {
		t.Fatal(err)
	}
	var back struct {
		Errors   int
		Findings []map[string]string
	}
	err := json.Unmarshal(b.Bytes(), &back)
	if err != nil || back.Errors != 1 || back.Findings[0]["severity"] != "error" {
		t.Errorf("%v %+v", err, back)
	}
	for want, s := range []Severity{Info, Warning, Error} {
		if got := (&Report{Findings: []Finding{{Severity: s}}}).ExitCode(); got != want {
			t.Errorf("%v: exit code %d", s, got)
		}
	}
}

func TestLostMetaProperties_IsNotCalledAnUnformattedDirectory(t *testing.T) {
	p := newHealthyNode(t)
	p.must(os.Remove(p.path("meta.properties")))
	r := p.examine()
	if len(r.Findings) != 1 || !r.has(Error, "data", "its directory holds data", "meta.properties") {
		t.Errorf("%+v", r.Findings)
	}
}
