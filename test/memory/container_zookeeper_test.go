//go:build processes

package memory

import (
	"bytes"
	"fmt"
	"io"
	"log"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// zooKeeperSettings make snapshots frequent, so that they overlap with the writes.
const zooKeeperSettings = "forceSync=no\nsnapSizeLimitInKb=65536\npreAllocSize=1024"

func connect(t *testing.T, z *launch.ZooKeeper) *zk.Conn {
	c, _, err := zk.Connect([]string{z.Address()}, time.Minute, zk.WithLogger(log.New(io.Discard, "", 0)))
	suite.Must(t, err)
	t.Cleanup(c.Close)
	return c
}

// fillTree creates znodes until the server refuses one, and returns their paths.
func fillTree(t *testing.T, z *launch.ZooKeeper, size int) (paths []string) {
	c := connect(t, z)
	for {
		path, err := c.Create("/n", make([]byte, size), zk.FlagSequence, zk.WorldACL(zk.PermAll))
		if err == nil {
			paths = append(paths, path)
			continue
		}
		const quotaExceeded = "-125" // The client has no name for this code.
		if !strings.Contains(err.Error(), quotaExceeded) || len(paths)*size < containerBytes/2 {
			t.Fatalf("after %d znodes: %v\n%s", len(paths), err, z.LogTail())
		}
		return paths
	}
}

// overwrite has about that many clients at once set all znodes to data, and read them back.
func overwrite(t *testing.T, z *launch.ZooKeeper, paths []string, data []byte, clients int) {
	var wg sync.WaitGroup
	for own := range slices.Chunk(paths, max(len(paths)/clients, 1)) {
		c := connect(t, z)
		wg.Go(func() {
			for _, path := range own {
				_, setErr := c.Set(path, data, -1)
				got, _, getErr := c.Get(path)
				if setErr != nil || getErr != nil || !bytes.Equal(got, data) {
					t.Errorf("%s has %d bytes: %v, %v", path, len(got), setErr, getErr)
					return
				}
			}
		})
	}
	wg.Wait()
}

func TestContainer_FullZooKeeper(t *testing.T) {
	for _, size := range []int{8192, 1_000_000} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			e := suite.New(t)
			z := e.NewZooKeeper("zookeeper", launch.Kalda, 0)
			z.Binary = confine(e, z.Process)
			suite.Must(t, z.Configure(zooKeeperSettings), z.Start())
			paths := fillTree(t, z, size)
			for round := range byte(3) {
				overwrite(t, z, paths, bytes.Repeat([]byte{round}, size), 60)
			}
			checkSurvival(t, z.Process)
			suite.Must(t, z.Kill(), z.Start())
			suite.Must(t, connect(t, z).Delete(paths[0], 3))
			checkSurvival(t, z.Process)
		})
	}
}

// A follower with a full tree returns after everything has changed, and needs the leader's snapshot.
func TestContainer_FullEnsemble(t *testing.T) {
	const size = 100_000
	e := suite.New(t)
	var servers []*launch.ZooKeeper
	settings := []string{zooKeeperSettings}
	for id := 1; id <= 3; id++ {
		z := e.NewZooKeeper(fmt.Sprint("zookeeper", id), launch.Kalda, id)
		z.Binary = confine(e, z.Process)
		servers, settings = append(servers, z), append(settings, z.MemberLine())
	}
	for _, z := range servers {
		suite.Must(t, z.Configure(settings...))
	}
	stays, returns := servers[1], servers[0]
	suite.Must(t, servers[2].Launch(), stays.Start(), returns.Start())
	paths := fillTree(t, returns, size)
	suite.Must(t, returns.Kill())
	data := bytes.Repeat([]byte{1}, size)
	overwrite(t, stays, paths, data, 10)
	suite.Must(t, returns.Start())
	if got, _, err := connect(t, returns).Get(paths[0]); err != nil || !bytes.Equal(got, data) {
		t.Errorf("the follower has old data: %v", err)
	}
	for _, z := range servers {
		checkSurvival(t, z.Process)
	}
}
