//go:build long && unix

package container_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kalda/kalda/internal/tool"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/serve"
)

func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "kalda" {
		os.Exit(tool.Main(os.Args, cli.Servers{RunKafka: serve.Kafka, RunZooKeeper: serve.ZooKeeper}))
	}
	m.Run()
}
