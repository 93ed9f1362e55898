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
		t.Fatalf("the findings are %+v; want none, and exit code 0", r.Findings)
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
		t.Errorf("the findings are %+v; want none", r.Findings)
	}
}

// A node writes no clean-shutdown file into a directory that holds only the metadata log.
func TestASeparateMetadataDirectoryHasNoFindings(t *testing.T) {
	p := newHealthyNode(t)
	p.conf["metadata.log.dir"] = p.dataDir(1)
	p.format(1, "c", 1, "BAAAAAAAAAAAAAAAAAAAAQ")
	p.must(os.Rename(p.path("__cluster_metadata-0"), filepath.Join(p.dataDir(1), "__cluster_metadata-0")))
	if r := p.examine(); len(r.Findings) > 0 {
		t.Errorf("after a clean stop, the findings are %+v; want none", r.Findings)
	}
}

func (p *testNode) listenFails(errno syscall.Errno) {
	p.host.TryListen = func(string) error { return &net.OpError{Err: os.NewSyscallError("bind", errno)} }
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
		t.Errorf("the findings are %+v; want Info as the worst severity", r.Findings)
	}
}

func TestTheEmbeddedDefaultIsFine(t *testing.T) {
	p := newHealthyNode(t)
	t.Chdir(p.dir)
	r := Run(t.Context(), &Options{CheckLocalNode: true, Host: &p.host})
	if len(r.Findings) != 1 || !r.has(Info, "data", "is not formatted", "data") {
		t.Errorf("the findings are %+v; want only the info that data is not formatted", r.Findings)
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
		t.Errorf("WriteText() wrote:\n%s\nwant:\n%s", b.String(), want)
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
		t.Errorf("the JSON decodes to %+v, %v; want 1 error, which is the first finding", back, err)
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
		t.Errorf("the findings are %+v; want only the error that meta.properties is missing from a directory with data", r.Findings)
	}
}
