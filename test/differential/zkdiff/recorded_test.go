package zkdiff

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/zookeeper/ensemble"
)

var record = flag.String("record", "", "host:port of a fresh Apache ZooKeeper 3.9.5 with the lines of zooCfg: record what it answers")

// zooCfg holds the settings that both servers need, besides a directory and a port.
const zooCfg = `tickTime=2000
maxSessionTimeout=1200000
maxClientCnxns=0
extendedTypesEnabled=true
enforceQuota=true
znode.container.checkIntervalMs=100000000
admin.enableServer=false
DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=
`

const (
	seed  = 39
	steps = 700
	file  = "recorded/apache-3.9.5.txt"
)

// TestRecorded requires Kalda to answer a conversation byte for byte as Apache's server did when it was
// recorded. The suite zk-differential compares more, with a running Apache server.
func TestRecorded(t *testing.T) {
	if *record != "" {
		var b strings.Builder
		err := Play(*record, seed, steps, func(n int, heard []string) error {
			fmt.Fprintf(&b, "== %d\n%s\n", n, strings.Join(heard, "\n"))
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	want := strings.Split("\n"+strings.TrimSuffix(string(text), "\n"), "\n== ")[1:]
	err = Play(serve(t), seed, steps, func(n int, heard []string) error {
		apache := strings.Split(want[n], "\n")[1:]
		if a, k := withoutExtraEvents(apache, heard), withoutExtraEvents(heard, apache); !slices.Equal(a, k) {
			return fmt.Errorf("Apache's server answered\n    %s\nand this one\n    %s", strings.Join(a, "\n    "), strings.Join(k, "\n    "))
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

func serve(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "zoo.cfg")
	text := zooCfg + "forceSync=no\nclientPort=0\nclientPortAddress=127.0.0.1\ndataDir=" + t.TempDir() + "\n"
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	cfg, _, err := zoocfg.Load(path, "")
	if err != nil {
		t.Fatal(err)
	}
	s, err := ensemble.Start(context.Background(), ensemble.Options{Config: cfg, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Stop() })
	return s.Addr().String()
}
