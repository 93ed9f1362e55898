package ensemble

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
	"github.com/kalda/kalda/internal/disk/zklog"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/transport/porttest"
)

// createUntilFailure creates up to n znodes, /n<from> and onwards, until one fails. It returns the index
// after the last acknowledged znode, and the index after the last requested one.
func createUntilFailure(addr net.Addr, from, n int) (acked, asked int) {
	acked, asked = from, from
	nc, err := net.Dial("tcp", addr.String())
	if err != nil {
		return acked, asked
	}
	defer nc.Close()
	c := client{nc: nc}
	b := frameOf((&jute.ConnectRequest{Timeout: 30000, Password: make([]byte, 16)}).Append(nil))
	if _, err := nc.Write(b); err != nil {
		return acked, asked
	}
	if _, err := c.read(); err != nil {
		return acked, asked
	}
	for ; asked < from+n; asked++ {
		data := strings.Repeat("d", 50+asked*13%200)
		r := createOf(fmt.Sprintf("/n%d", asked), data, 0)
		if _, err := nc.Write(requestFrame(int32(asked+1), jute.OpCreate, r)); err != nil {
			return acked, asked + 1
		}
		b, err := c.read()
		var h jute.ReplyHeader
		h.Decode(jute.NewDecoder(b, 0))
		if err != nil || h.Err != jute.OK {
			return acked, asked + 1
		}
		acked = asked + 1
	}
	return acked, asked
}

// checkCreated checks that a server has /n0, /n1 and so on without a gap, at least acked and at most asked of
// them. It returns their number.
func checkCreated(t *testing.T, s *Server, acked, asked int) int {
	t.Helper()
	n := 0
	for ; n <= asked; n++ {
		if _, there := s.View().Lookup(fmt.Sprintf("/n%d", n)); !there {
			break
		}
	}
	root, _ := s.View().Lookup("/")
	if n < acked || n > asked || root.NumChildren() != n+1 {
		t.Errorf("%d acknowledged, %d asked for: the first %d are there, of %d", acked, asked, n, root.NumChildren()-1)
	}
	if m := s.metrics.DigestMismatches.Load(); m != 0 {
		t.Errorf("%d transactions gave another digest than when they were made", m)
	}
	return n
}

func startOn(fs vfs.FS, cfg *zoocfg.Config) (*Server, error) {
	return Start(context.Background(), Options{Config: cfg, Log: logTo(io.Discard), FS: fs})
}

// A log that cannot be written or synced stops the server. No write is acknowledged without being on the
// disk, and the acknowledged ones are there after a restart.
func TestDiskFails(t *testing.T) {
	for name, f := range map[string]struct {
		op  vfstest.Op
		err error
	}{
		"full":      {vfstest.OpWrite, syscall.ENOSPC},
		"broken":    {vfstest.OpWrite, syscall.EIO},
		"lost sync": {vfstest.OpSync, syscall.EIO},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			faults := vfstest.NewFaults(mem)
			var log bytes.Buffer
			var mu sync.Mutex
			s, err := Start(context.Background(), Options{
				Config: testConfig(t, "/d"), Log: logTo(lockedWriter{&mu, &log}), FS: faults,
			})
			if err != nil {
				t.Fatal(err)
			}
			faults.Fail(f.op, "log.", 12, vfstest.Fault{Err: f.err, Short: 20, Forever: true})
			acked, asked := createUntilFailure(s.Addr(), 0, 1000)
			if err := <-s.Fatal(); !errors.Is(err, f.err) {
				t.Error("the reason is", err)
			}
			if acked == 0 || asked != acked+1 {
				t.Errorf("%d acknowledged, %d asked for", acked, asked)
			}
			_ = s.Stop()
			mu.Lock()
			if !strings.Contains(log.String(), "fatal error") || !strings.Contains(log.String(), f.err.Error()) {
				t.Error("the log says:", log.String())
			}
			mu.Unlock()
			checkCreated(t, serveOn(t, mem.AfterPowerLoss(1), testConfig(t, "/d")), acked, asked)
		})
	}
}

type lockedWriter struct {
	mu *sync.Mutex
	w  io.Writer
}

func (l lockedWriter) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(p)
}

// writeDataDir makes a data directory with 40 nodes, and several snapshots and logs.
func writeDataDir(t *testing.T) (dir string, digest uint64) {
	dir = t.TempDir()
	s := serveOn(t, nil, testConfig(t, dir, "snapCount=8", "forceSync=no"))
	for n := 0; n < 40; n += 5 { // A snapshot would be skipped while the previous one is being written.
		createUntilFailure(s.Addr(), n, 5)
		flushed := make(chan struct{})
		s.engine.post(func() { s.engine.disk.afterWrites(func() { close(flushed) }) })
		<-flushed
		s.snapshots.wg.Wait()
	}
	digest = s.View().Digest()
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, "version-2"), digest
}

func newest(t *testing.T, dir, prefix string) string {
	files, err := filepath.Glob(filepath.Join(dir, prefix+"*"))
	if err != nil || len(files) < 2 {
		t.Fatal(files, err)
	}
	slices.SortFunc(files, func(a, b string) int {
		if len(a) != len(b) {
			return len(a) - len(b)
		}
		return strings.Compare(a, b)
	})
	return files[len(files)-1]
}

// logWith returns the log file that contains part.
func logWith(t *testing.T, dir, part string) string {
	files, err := filepath.Glob(filepath.Join(dir, "log.*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range files {
		if b, err := os.ReadFile(path); err == nil && bytes.Contains(b, []byte(part)) {
			return path
		}
	}
	t.Fatalf("no log has %q", part)
	return ""
}

// flipBit changes one bit of a file, off bytes after the first occurrence of part.
func flipBit(t *testing.T, path, part string, off int) {
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	at := bytes.Index(b, []byte(part))
	if at < 0 {
		t.Fatalf("%s has no %q", path, part)
	}
	b[at+off] ^= 0x40
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

// A log that is damaged before its end is refused, with its name and the offset. A torn tail is truncated. If
// the newest snapshot is damaged, the previous one is used.
func TestDamagedFiles(t *testing.T) {
	t.Run("log", func(t *testing.T) {
		dir, _ := writeDataDir(t)
		path := logWith(t, dir, "/n37")
		for { // Remove the snapshots that contain n37, because the log that they cover is not read.
			files, _ := filepath.Glob(filepath.Join(dir, "snapshot.*"))
			if len(files) == 1 {
				break
			}
			if err := os.Remove(newest(t, dir, "snapshot.")); err != nil {
				t.Fatal(err)
			}
		}
		flipBit(t, path, "/n37", 2)
		_, err := startOn(nil, testConfig(t, filepath.Dir(dir)))
		if !errors.Is(err, zklog.ErrCorrupt) || !strings.Contains(err.Error(), path) ||
			!regexp.MustCompile(`offset \d+`).MatchString(err.Error()) {
			t.Error("started, or the reason names no place:", err)
		}
	})
	t.Run("tail", func(t *testing.T) {
		dir, _ := writeDataDir(t)
		path := newest(t, dir, "log.")
		f, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		all, _ := io.ReadAll(f)
		end := int64(bytes.LastIndexByte(bytes.TrimRight(all[:bytes.Index(all, []byte("/n39"))+40], "\x00"), 'd'))
		if err := f.Truncate(end); err != nil { // This cuts the last record, and the marker of the synced position.
			t.Fatal(err)
		}
		f.Close()
		s := serveOn(t, nil, testConfig(t, filepath.Dir(dir)))
		checkCreated(t, s, 39, 40)
	})
	t.Run("snapshot", func(t *testing.T) {
		dir, digest := writeDataDir(t)
		flipBit(t, newest(t, dir, "snapshot."), "/n1", 2)
		s := serveOn(t, nil, testConfig(t, filepath.Dir(dir)))
		checkCreated(t, s, 40, 40)
		if s.View().Digest() != digest {
			t.Error("the digest differs")
		}
	})
}

const childEnv = "KALDA_TEST_ZOOKEEPER"

// TestMain lets the test binary act as the server that TestKill kills.
func TestMain(m *testing.M) {
	if path := os.Getenv(childEnv); path != "" {
		cfg, _, err := zoocfg.Load(path, "")
		if err != nil {
			panic(err)
		}
		s, err := startOn(nil, cfg)
		if err != nil {
			panic(err)
		}
		panic(<-s.Fatal())
	}
	os.Exit(m.Run())
}

// TestKill kills a server's process under writes, several times; nothing that was acknowledged is lost.
func TestKill(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes")
	}
	addr := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: porttest.Port(t)}
	dir := t.TempDir()
	cfg := filepath.Join(dir, "zoo.cfg")
	text := fmt.Sprintf("tickTime=2000\ndataDir=%s\nclientPort=%d\nsnapCount=200\nadmin.enableServer=false\n", dir,
		addr.Port)
	if err := os.WriteFile(cfg, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	acked, asked := 0, 0
	for round := range 4 {
		cmd := exec.CommandContext(t.Context(), os.Args[0])
		cmd.Env = append(os.Environ(), childEnv+"="+cfg)
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the server answers", func() bool {
			nc, err := net.Dial("tcp", addr.String())
			if err == nil {
				nc.Close()
			}
			return err == nil
		})
		// Some writes precede the timer, so that each round has acknowledged ones however slow the machine is.
		acked, _ = createUntilFailure(addr, countCreated(addr, asked), 10)
		time.AfterFunc(time.Duration(50+round*60)*time.Millisecond, func() { _ = cmd.Process.Kill() })
		acked, asked = createUntilFailure(addr, acked, 100_000)
		_ = cmd.Wait()
	}
	if acked == 0 {
		t.Fatal("no write was acknowledged")
	}
	checkCreated(t, serveOn(t, nil, testConfig(t, dir)), acked, asked)
}

// countCreated returns how many of the first asked znodes a server has. Only the last one may have been lost.
func countCreated(addr net.Addr, asked int) int {
	nc, err := net.Dial("tcp", addr.String())
	if err != nil || asked == 0 {
		return asked
	}
	defer nc.Close()
	c := client{nc: nc}
	_, _ = nc.Write(frameOf((&jute.ConnectRequest{Timeout: 30000, Password: make([]byte, 16)}).Append(nil)))
	_, _ = c.read()
	_, _ = nc.Write(requestFrame(1, jute.OpExists, &jute.PathWatch{Path: fmt.Sprintf("/n%d", asked-1)}))
	b, err := c.read()
	var h jute.ReplyHeader
	h.Decode(jute.NewDecoder(b, 0))
	if err == nil && h.Err == jute.OK {
		return asked
	}
	return asked - 1
}
