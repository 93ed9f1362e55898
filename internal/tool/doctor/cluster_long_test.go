//go:build long

package doctor

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/node"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/transport/porttest"
)

// The doctor checks a real node while it is running.
func TestARunningNode(t *testing.T) {
	ctl := porttest.Port(t)
	overrides := []string{
		fmt.Sprintf("listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:%d", ctl),
		fmt.Sprintf("controller.quorum.voters=1@127.0.0.1:%d", ctl), "kalda.http.listener=127.0.0.1:0",
		"offsets.topic.num.partitions=1", "log.dirs=" + t.TempDir(),
	}
	cfg, _, err := config.BuiltIn("data", overrides)
	if err != nil {
		t.Fatal(err)
	}
	log := new(bytes.Buffer)
	n, err := node.Start(t.Context(), node.Options{Config: cfg, Logs: obs.NewLogs(log, 0)})
	if err != nil {
		t.Fatalf("%v\n%s", err, log)
	}
	defer func() {
		if err := n.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	}()
	h := *LocalHost()
	// A process does not see its own locks as held, and the node runs in this process.
	h.LockHolder = func(string) (int, bool, error) { return 7, true, nil }
	h.CommandLine = func(int) string { return "kalda server" }
	r := Run(t.Context(), &Options{
		Overrides: overrides, CheckLocalNode: true,
		Bootstrap: n.Addr("PLAINTEXT").String(), Host: &h,
	})
	if r.has(Error, "", "", "") || r.has(Warning, "cluster", "", "") ||
		!r.has(Info, "data", "a node is running", "") {
		t.Errorf("the findings are %+v; want no errors, no warning about the cluster, and the info that a node is running", r.Findings)
	}
	if !strings.Contains(strings.Join(r.Checked, "\n"), "1 brokers") {
		t.Errorf(`Run() checked %q; want "1 brokers" in it`, r.Checked)
	}
}
