//go:build processes

package lifecycle

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/kalda/kalda/test/hosts"
	"github.com/kalda/kalda/test/operator"
	"github.com/kalda/kalda/test/suite"
)

// newOperator returns an operator who knows the machines by name, and has a folder for backups.
func newOperator(e *suite.Env) *operator.Operator {
	o := operator.New(e)
	names := []byte("127.0.0.1 localhost\n")
	for _, machine := range machineNames {
		names = fmt.Appendln(names, addressOf(machine), machine)
	}
	suite.Must(e.T, os.WriteFile(filepath.Join(e.Work, "hosts"), names, 0o644))
	suite.Must(e.T, hosts.Script(e.Work, `mkdir backups
		mount --bind hosts /etc/hosts
		mount --bind backups /var/backups`))
	// Many processes share the cores. With one thread and fewer collections each, they need less CPU time.
	e.T.Setenv("GOMAXPROCS", "1")
	e.T.Setenv("GOGC", "400")
	return o
}

func sleep(ctx context.Context, pause time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(pause):
	}
}
