package node

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/server/ensemble"
)

// TestDev: Kafka and ZooKeeper in one process, even with the one's data within the other's folder; if one
// doesn't start, neither runs.
func TestDev(t *testing.T) {
	dir := t.TempDir()
	ports := [3]int{freePort(t), freePort(t), freePort(t)}
	zk := zooKeeper(func() (*zoocfg.Config, []string, error) {
		flags := "-Dzookeeper.admin.enableServer=false -Dzookeeper.4lw.commands.whitelist=*"
		return zoocfg.FromArgs([]string{strconv.Itoa(ports[2]), filepath.Join(dir, "zookeeper")}, flags)
	})
	cfg, _, err := config.Embedded(dir, []string{
		fmt.Sprintf("listeners=PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d", ports[0], ports[1]),
		fmt.Sprintf("advertised.listeners=PLAINTEXT://127.0.0.1:%d", ports[0]), "kalda.http.listener=",
	})
	if err != nil {
		t.Fatal(err)
	}
	logs := obs.NewLogs(new(bytes.Buffer), 8)
	for range 2 { // and again, on what is there
		n, other, err := startBoth(t.Context(), cfg, logs, zk)
		if err != nil {
			t.Fatal(err)
		}
		if got := word(t, ports[2], "ruok"); got != "imok" {
			t.Errorf("ZooKeeper says %q", got)
		}
		if !strings.Contains(other.banner, strconv.Itoa(ports[2])) {
			t.Errorf("the banner is %q", other.banner)
		}
		if _, _, err := startBoth(t.Context(), cfg, logs, zk); err == nil {
			t.Error("it started twice")
		}
		stop(t, n)
		if err := other.stop(); err != nil {
			t.Error(err)
		}
	}
}

// Apache's broker doesn't start on a folder that holds anything but logs: ZooKeeper's data is beside Kafka's.
func TestDev_FoldersApart(t *testing.T) {
	kafka, _, err1 := load("", nil)
	zoo, _, err2 := ensemble.Load(nil, func(string) string { return "" })
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	if strings.HasPrefix(zoo.DataDir, kafka.LogDirs[0]+string(filepath.Separator)) {
		t.Errorf("%s is in %s", zoo.DataDir, kafka.LogDirs[0])
	}
}

func word(t *testing.T, port int, w string) string {
	nc, err := net.Dial("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	_, _ = nc.Write([]byte(w))
	b, _ := io.ReadAll(nc)
	return string(b)
}
