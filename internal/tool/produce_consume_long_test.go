//go:build long

package tool

import (
	"testing"

	"github.com/kalda/kalda/internal/tool/cli"
)

func TestConsume_JoiningIsNotIdleTime(t *testing.T) {
	addr := startNode(t, "127.0.0.1:0", "group.initial.rebalance.delay.ms=6000").Addr("PLAINTEXT").String()
	var out, errs lockedText
	env := &cli.Env{Out: &out, Err: &errs, Getenv: noVariables}
	for _, line := range []string{"produce t a b", "consume t -g g -n 2 --timeout-ms 5000"} {
		if code := Dispatch(env, withLongTimeout(line+" -b "+addr)); code != 0 {
			t.Fatalf("%s: exit code %d, %q", line, code, &errs)
		}
	}
	if out.String() != "a\nb\n" {
		t.Errorf("printed %q", &out)
	}
}
