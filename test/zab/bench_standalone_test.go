//go:build processes

package zab

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
)

var standaloneLoads = append([]load{
	{"1 writer", jute.OpSetData, 1, 1},
	{"1 reader", jute.OpGetData, 1, 1},
	{"64 readers", jute.OpGetData, 64, 1},
}, loads...)

// measureStandalone measures one server whose zoo.cfg lists no members.
func measureStandalone(b *testing.B, k kind, record recorder) {
	e := newBenchEnsemble(b, k)
	s := e[0]
	s.configure(nil, fmt.Sprint("clientPort=", s.clientPort), "clientPortAddress=127.0.0.1")
	measureStart(b, s, "start", record)
	if k == apache {
		warmUp(b, e)
	}
	for _, l := range standaloneLoads {
		l.run(b, e, record)
	}
	fillTree(b, s).closeSession()
	e.kill()
	measureStart(b, s, "restart with the full tree", record)
	checkTreeSize(b, s)
	e.kill()
	must(b, os.RemoveAll(s.dataDir()))
}

// measureStart starts a server and waits for its first session.
func measureStart(b *testing.B, s *server, row string, record recorder) {
	began := time.Now()
	s.start()
	c := newClient(b, ensemble{s}, waitLimit)
	if *standalone { // A connection that arrives too early and gets no answer must not count as start time.
		c.ioTimeout = 250 * time.Millisecond
	}
	eventually(b, c.reconnect)
	c.closeSession()
	record(row+", ms", time.Since(began).Seconds()*1e3)
	cpu, memory := ensemble{s}.usage()
	record(row+", CPU ms", cpu*1e3)
	record(row+", memory MiB", memory)
}
