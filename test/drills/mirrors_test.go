//go:build processes && linux

package drills

import (
	"syscall"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/test/launch"
)

// startMirror makes the drill's topic a mirror of another cluster's.
func (d *drill) startMirror() (source *launch.Kafka, tool *launch.Process) {
	d.startKRaft("", combined)
	source, settings := d.newKafka(2)
	source.ClusterID = "c291cmNlLWNsdXN0ZXItMQ"
	d.must(source.ConfigureKRaft(settings), source.AppendConfig(launch.StaticQuorum(source)))
	d.start(source)
	d.must(d.Run(d.Work, nil, d.Kalda, "produce", topic, "order", "--bootstrap-server", source.Address()))
	d.tool("mirror", "--source", source.Address(), "--topics", topic, "--once")
	tool = d.NewProcess("mirror")
	d.must(tool.Spawn(nil, d.Kalda, "mirror",
		"--source", source.Address(), "--bootstrap-server", d.address, "--topics", topic))
	return source, tool
}

func deadMirror(d *drill) {
	source, tool := d.startMirror()
	d.inject(func() { d.must(tool.Kill()) }, health.MirrorNotRunning, topic)
	d.runBlock("promote", "SOURCE="+source.Address(), "TOPICS="+topic)
	d.produce(d.client(), []byte("order"))
}

func deadMirrorSource(d *drill) {
	source, tool := d.startMirror()
	d.inject(func() { d.must(source.Kill()) }, health.MirrorFailing, "orders keeps failing: .*refused")
	d.runBlock("failover", "TOPICS="+topic)
	d.produce(d.client(), []byte("order"))
	d.must(tool.Stop(syscall.SIGTERM))
}
