// Command kalda is a Kafka node, a ZooKeeper server and their tools in one binary. The first word, or the
// name it was called by, picks what it does: `kalda` and `kalda server` start a node, `kalda topics` is
// kafka-topics, and so on.
//
// The settings below repeat those of go.mod, which `go install MODULE@VERSION` ignores.
//
//go:debug x509negativeserial=1
//go:debug x509sslcertoverrideplatform=0
package main

import (
	"os"

	"github.com/kalda/kalda/internal/tool"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/serve"
)

func main() {
	os.Exit(tool.Main(os.Args,
		cli.Servers{RunKafka: serve.Kafka, RunZooKeeper: serve.ZooKeeper, RunDev: serve.Dev}))
}
