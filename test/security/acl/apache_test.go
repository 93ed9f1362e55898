//go:build processes

package acl

import (
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/transport"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

var update = flag.Bool("update", false, "rewrite "+golden+" from Apache's answers")

func TestApacheAnswersAsRecorded(t *testing.T) {
	n := suite.New(t).NewKafka("apache", launch.Apache, 1)
	n.ClusterID = clustertest.ClusterID
	settings := launch.StaticQuorum(n) + "log.cleaner.dedupe.buffer.size=2097152\n" + strings.Join(securityProperties(), "\n")
	suite.Must(t, n.ConfigureKRaft(settings), n.Format(), n.Launch())
	got := newClient(t, transport.OS(), n.Address(), n.ControllerAddress()).run(loadSteps(t))
	if *update {
		suite.Must(t, os.WriteFile(golden, []byte(strings.Join(got, "\n\n")+"\n"), 0o644))
	}
	compare(t, got, recorded(t))
}
