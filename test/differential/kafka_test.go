//go:build processes

package differential

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/kalda/kalda/test/suite"
)

func TestKafkaRandomRequests(t *testing.T) {
	// Every episode creates and deletes topics, which is much faster on a tmpfs.
	tmpfs, errTmpfs := os.MkdirTemp("/dev/shm", "kalda-differential-") //nolint:usetesting // The place matters.
	t.Cleanup(func() { os.RemoveAll(tmpfs) })
	e, requests := suite.New(t), 103_000 // About 100,000 remain without the accepted differences.
	if testing.Short() {
		requests = 3000
	}
	tool := filepath.Join(e.Work, "differential")
	settings, err := os.ReadFile("kafka/server.properties")
	suite.Must(t, err, e.Run("", nil, "go", "build", "-o", tool, "./kafka"))
	args := []string{
		tool, fmt.Sprint("-seed=", cmp.Or(*suite.SeedFlag, 1)), fmt.Sprint("-requests=", cmp.Or(*suite.Requests, requests)),
	}
	for _, kind := range []string{"apache", "kalda"} {
		n := e.NewKafka(kind, kind, 1)
		if errTmpfs == nil {
			n.Data = filepath.Join(tmpfs, kind)
		}
		n.Wrapper = []string{"env", "GOMAXPROCS=1"} // Kalda's counterpart of one thread for requests
		suite.Must(t, n.ConfigureSingle(suite.FrequentSnapshots+string(settings)), n.Start())
		args = append(args, "-"+kind, n.Address())
	}
	suite.Must(t, e.Script(e.Ctx, e.Work, nil, args...))
}

// TestKafkaResponses sends fixed requests of every API to a new node of each kind, and compares every field.
func TestKafkaResponses(t *testing.T) {
	e := suite.New(t)
	tool, err := e.BuildGoClient("responses")
	suite.Must(t, err)
	args := []string{tool}
	for _, kind := range []string{"apache", "kalda"} {
		n, err := e.SingleKafka(kind, kind, "")
		suite.Must(t, err, n.Start())
		args = append(args, n.Address())
	}
	suite.Must(t, e.Script(e.Ctx, e.Work, nil, args...))
}
