package web_test

import (
	"context"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/node/zkconsole"
	"github.com/kalda/kalda/internal/zkclient"
	"github.com/kalda/kalda/internal/zookeeper/ensemble"
)

func startZooKeeper(t *testing.T, flags string, settings ...string) (*ensemble.Server, visitor) {
	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	file := filepath.Join(dir, "zoo.cfg")
	settings = append(settings, "dataDir="+filepath.ToSlash(dir), "clientPortAddress=127.0.0.1", "clientPort=0", "forceSync=no")
	check(t, os.WriteFile(file, []byte(strings.Join(settings, "\n")), 0o600))
	cfg, _, err := zoocfg.Load(file, flags)
	check(t, err)
	server, err := ensemble.Start(t.Context(), ensemble.Options{Config: cfg, Log: log})
	check(t, err)
	t.Cleanup(func() { server.Stop() })
	console, err := zkconsole.Start(server, "127.0.0.1:0", log)
	check(t, err)
	t.Cleanup(func() { console.Close(context.Background()) })

	hash := sha1.Sum([]byte("carol:c"))
	nodes := []zkclient.Node{
		znodeFor("/open", "payload", "world", "anyone"), znodeFor("/ip", "payload", "ip", "127.0.0.1"),
		znodeFor("/digest", "payload", "digest", "carol:"+base64.StdEncoding.EncodeToString(hash[:])),
	}
	for i := range 60 {
		nodes = append(nodes, znodeFor(fmt.Sprintf("/open/n%02d", i), "", "world", "anyone"))
	}
	createZnodes(t, server, nodes...)
	return server, visitor{t: t, url: console.URL()}
}

func createZnodes(t *testing.T, server *ensemble.Server, nodes ...zkclient.Node) {
	session := zkclient.Open(zkclient.Config{Servers: []string{server.Addr().String()}, SessionTimeout: time.Minute})
	defer session.Close()
	check(t, session.WaitConnected(t.Context()))
	for _, n := range nodes {
		_, err := session.Create(t.Context(), n)
		check(t, err)
	}
}

func TestZooKeeper(t *testing.T) {
	t.Parallel()
	server, v := startZooKeeper(t, "")
	v.expect("/", `Healthy .* this one standalone`)
	v.expect("/metrics", `kalda_ready 1 .* znode_count \d`)
	v.expect("/znodes?path=/open&page=2", `Children 60 n50 .* n59 51–60 of 60 .* Contents .* are hidden`, "payload")
	v.expect("/znodes?path=/open&q=N07", `Children 1 n07 Znode`)
	v.expect("/znodes?path=/ip", `^401`)
	v.expect("/znodes?path=/digest", `^401`)
	v.as("carol", "x").expect("/znodes?path=/digest", `^401`)
	v.as("carol", "c").expect("/znodes?path=/digest", `^200 .* digest:carol:cdrwa `)

	second, err := zkconsole.Start(server, server.Addr().String(), slog.New(slog.DiscardHandler))
	if err != nil || second.URL() != "" {
		t.Fatalf("a default port that is taken: %v", err)
	}
	second.Close(t.Context())
}
