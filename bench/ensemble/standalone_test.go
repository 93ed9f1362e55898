//go:build processes

package ensemble

import (
	"os"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
	"github.com/kalda/kalda/test/zookeeper"
)

var standaloneLoads = append([]load{
	{"1 writer", jute.OpSetData, 1, 1},
	{"1 reader", jute.OpGetData, 1, 1},
	{"64 readers", jute.OpGetData, 64, 1},
}, loads...)

// measureStandalone measures one server whose zoo.cfg lists no members.
func measureStandalone(b *testing.B, k string, record recorder) {
	e := newBenchEnsemble(b, k)
	s := e[0]
	s.ID = 0
	s.ConfigureMember(nil)
	measureStart(b, s, "start", record)
	if k == launch.Apache {
		warmUp(b, e)
	}
	for _, l := range standaloneLoads {
		l.run(b, e, record)
	}
	fillTree(b, s).CloseSession()
	e.Kill()
	measureStart(b, s, "restart with the full tree", record)
	checkTreeSize(b, s)
	e.Kill()
	suite.Must(b, os.RemoveAll(s.VersionDir()))
}

// measureStart starts a server and waits for its first session.
func measureStart(b *testing.B, s *zookeeper.Server, row string, record recorder) {
	began := time.Now()
	s.Boot()
	c := zookeeper.NewClient(b, zookeeper.Ensemble{s}, zookeeper.WaitLimit)
	if *suite.Standalone { // A connection that arrives too early and gets no answer must not count as start time.
		c.IOTimeout = 250 * time.Millisecond
	}
	suite.Eventually(b, c.Reconnect)
	c.CloseSession()
	record(row+", ms", time.Since(began).Seconds()*1e3)
	cpu, memory := usage(zookeeper.Ensemble{s})
	record(row+", CPU ms", cpu*1e3)
	record(row+", memory MiB", memory)
}
