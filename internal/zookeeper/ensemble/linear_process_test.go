//go:build processes

package ensemble_test

import (
	"testing"
	"time"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// TestLinearizable_Kill is TestLinearizable_PowerCut with a process that gets SIGKILL, on a real disk. It is the
// suite linearizability-standalone of test/run.
func TestLinearizable_Kill(t *testing.T) {
	z := suite.New(t).NewZooKeeper("server", *suite.Node, 0)
	suite.Must(t, z.Configure("snapCount=2000"))
	runLinear(t, serverProcess{z}, suite.Rounds(200, 10), 300*time.Millisecond)
}

type serverProcess struct{ *launch.ZooKeeper }

func (p serverProcess) start() (string, error) { return p.Address(), p.Start() }
func (p serverProcess) kill() error            { return p.Kill() }
