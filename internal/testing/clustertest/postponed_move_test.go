//go:build long

package clustertest

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

// interruptMoveOfLastReplica runs a test on a stopped broker that was the last in-sync replica of t, with the
// records "a" and "b". It lost power at an operation on the mark of a move from /one to /two, when the
// metadata named /two already. Broker 3 is down and has only "a".
func interruptMoveOfLastReplica(
	t *testing.T, at vfstest.Op, policy string, test func(*testing.T, *Cluster, *Node),
) {
	Run(t, Config{Controllers: 1, Brokers: 2, Stopped: true}, func(t *testing.T, c *Cluster) {
		n := c.Node(2)
		n.Properties = []string{"log.dirs=/one,/two", "metadata.log.dir=/metadata"}
		c.Start()
		c.CreateTopicOn("t", []int32{2, 3}, "cleanup.policy="+policy)
		produceWithOwnKey(c, "a")
		moveTo(c, n, "/one")
		awaitLogIn(c, n, "/one")
		c.Node(3).Stop()
		n.Stop()
		n.CrashAt = func(op vfstest.Op, name string) Crash {
			if op == at && strings.HasSuffix(name, ".kalda_switching") {
				return PowerLost
			}
			return NoCrash
		}
		n.Start()
		produceWithOwnKey(c, "b")
		time.Sleep(time.Minute)
		moveTo(c, n, "/two")
		_ = n.AwaitExit()
		c.PowerOff(KeepUnsynced, n)
		n.CrashAt = nil
		test(t, c, n)
	})
}

func produceWithOwnKey(c *Cluster, value string) {
	r := &kgo.Record{Topic: "t", Key: []byte(value), Value: []byte(value)}
	c.must(c.Producer().ProduceSync(c.t.Context(), r).FirstErr())
}

func TestPostponedLog_OfAnInterruptedMoveDoesNotStopTheNextStart(t *testing.T) {
	t.Parallel()
	interruptMoveOfLastReplica(t, vfstest.OpRemove, "delete", func(t *testing.T, c *Cluster, n *Node) {
		n.LaunchFailing(vfstest.OpOpen, "t-0/00000000000000000000.index", 1,
			vfstest.Fault{Err: syscall.EMFILE, Forever: true})
		awaitLogged(c, n, "cannot open a log yet")
		c.must(n.AwaitStarted())
		time.Sleep(time.Minute)
		n.Stop()
		c.Start()
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}

func TestLogDirs_InterruptedMoveStartsOnceItsSourceIsRepaired(t *testing.T) {
	t.Parallel()
	interruptMoveOfLastReplica(t, vfstest.OpRemove, "delete", func(t *testing.T, c *Cluster, n *Node) {
		repair := withoutDir(c, n, "/one")
		time.Sleep(time.Minute)
		n.Stop()
		repair()
		c.Start()
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}

func TestLogDirs_CompleteCopyOfACompactedLogOutlastsAStartWithoutItsSource(t *testing.T) {
	t.Parallel()
	interruptMoveOfLastReplica(t, vfstest.OpOpen, "compact", func(t *testing.T, c *Cluster, n *Node) {
		withoutDir(c, n, "/one")
		time.Sleep(time.Minute)
		n.Stop()
		n.Properties = []string{"log.dirs=/two", "metadata.log.dir=/metadata"}
		wantStartsWithReplicaOffline(t, n, "only the copy of an unfinished move is left")
		n.AcceptLosses()
		c.Start()
		c.AwaitISR("t", 0, 2, 3)
		wantValues(t, c.Consume("t", 0), "a", "b")
	})
}
