//go:build processes

package arm64

import (
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"github.com/kalda/kalda/test/cluster"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
	"github.com/kalda/kalda/test/zookeeper"
)

const emulator = "qemu-aarch64-static"

const settings = "broker.heartbeat.interval.ms=500\n"

// crossCompile makes the go command build for arm64.
var crossCompile = []string{"GOARCH=arm64", "CGO_ENABLED=0"}

// build returns the path of a Kalda binary for arm64.
func build(e *suite.Env) string {
	if runtime.GOARCH != "amd64" {
		e.T.Fatalf("the native nodes must be amd64, but this machine is %s", runtime.GOARCH)
	}
	binary := filepath.Join(e.Work, "kalda-arm64")
	suite.Must(e.T, e.Run(e.Root, crossCompile,
		"go", "build", "-trimpath", "-ldflags=-s -w", "-o", binary, "./cmd/kalda"))
	return binary
}

// sweeps matches the tests that are too slow for a short run under the emulator.
const sweeps = "AnyOperationFailsOnce|CrashAfterEveryOperation|UnsyncedDamageEndsTheLog|FlippedBitCostsOneBatch|OneByteFlipped|PowerCutAtEveryOperation|RetentionWithOneFlippedBit|MoveSurvivesACrashAtEveryStep|CrashesKeepWhatGroupCommitsConfirmed_ManySeeds"

// TestFormatsAndDisks runs the unit tests of the byte formats and the files. A short run leaves out
// those that repeat a case for every byte, file operation or seed.
func TestFormatsAndDisks(t *testing.T) {
	e := suite.New(t)
	args := []string{"go", "test", "-trimpath", "-vet=off", "-count=1", "-timeout=1h", "-exec=" + emulator}
	args = append(args, "-tags=long")
	if testing.Short() {
		args = append(args, "-skip=^Test("+sweeps+")")
	}
	args = append(args, "./internal/format/...", "./internal/disk/...")
	suite.Must(t, launch.Command(e.Ctx, e.Root, crossCompile, e.Out, args...).Run())
}

// TestKafka moves two nodes of three to arm64 and one of them back, on the same folders and under load. The
// nodes are killed, so each architecture recovers logs that the other wrote.
func TestKafka(t *testing.T) {
	e := suite.New(t)
	binary := build(e)
	w := cluster.NewWorkload(cluster.New(e, launch.Kalda))
	suite.Must(t, launch.Each(w.Nodes, func(n *launch.Kafka) error {
		return errors.Join(cluster.ConfigureKRaft(n, w.StaticQuorum()+settings), n.Format())
	}))
	restartAs := func(n *launch.Kafka, binary string, wrapper ...string) error {
		n.Binary, n.Wrapper = binary, wrapper
		return w.Restart(n, launch.Kalda, syscall.SIGKILL)
	}
	ok := e.Check("three amd64 nodes serve the workload", func() error { return w.Start(true) })
	for _, n := range w.Nodes[:2] {
		ok = ok && e.Check(fmt.Sprintf("node %d becomes arm64 and leads partitions", n.ID), func() error {
			return restartAs(n, binary, emulator)
		})
	}
	ok = ok && e.Check("the arm64 nodes serve alone, and the amd64 node rejoins them", func() error {
		return restartAs(w.Nodes[2], e.Kalda)
	})
	ok = ok && e.Check("node 1 becomes amd64 again", func() error { return restartAs(w.Nodes[0], e.Kalda) })
	if ok {
		w.Verify()
	}
}

// TestZooKeeper does the same with an ensemble. While a server is down, every write needs both of the others.
func TestZooKeeper(t *testing.T) {
	e := suite.New(t)
	binary := build(e)
	servers := zookeeper.NewEnsemble(t, launch.Kalda, launch.Kalda, launch.Kalda)
	servers.Configure("snapCount=100", "preAllocSize=1024")
	servers.Serve()
	w := zookeeper.StartWorkload(t, servers, "/register", zookeeper.Steady)
	restartAs := func(s *zookeeper.Server, binary string, wrapper ...string) {
		s.Shutdown(syscall.SIGKILL)
		w.AwaitWrites(100)
		s.Binary, s.Wrapper = binary, wrapper
		suite.Must(t, s.Launch())
		leader := servers.Serve()
		w.AwaitWrites(100)
		servers.CheckDigests()
		t.Logf("server %d runs %s; server %d leads", s.ID, filepath.Base(binary), leader.ID)
	}
	w.AwaitWrites(100)
	restartAs(servers[0], binary, emulator)
	restartAs(servers[1], binary, emulator)
	restartAs(servers[2], e.Kalda)
	restartAs(servers[0], e.Kalda)
	t.Logf("checked %d operations", len(w.Finish()))
}
