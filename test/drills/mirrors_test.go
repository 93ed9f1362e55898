//go:build processes && linux

package drills

import (
	"slices"
	"syscall"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/test/launch"
)

// startMirror makes the drill's topic a mirror of another cluster's.
func (d *drill) startMirror() (source *launch.Kafka, tool *launch.Process) {
	d.startCluster(1)
	source = d.initFolder("source", 1, "auto.create.topics.enable=true")[0]
	d.start(source)
	login := d.logIn(source).profile
	d.must(d.Run(d.Work, nil, d.Kalda, "produce", topic, "order", "--command-config", login))
	args := []string{"--source", source.Address(), "--source-config", login, "--topics", topic}
	d.tool("mirror", append(args, "--once")...)
	tool = d.NewProcess("mirror")
	d.must(tool.Spawn(nil, slices.Concat([]string{d.Kalda, "mirror"}, d.flags, args)...))
	return source, tool
}

func deadMirror(d *drill) {
	source, tool := d.startMirror()
	d.inject(func() { d.must(tool.Kill()) }, health.MirrorNotRunning, topic)
	d.runBlock("promote", "SOURCE="+source.Address(), "SOURCE_CONFIG="+d.logIn(source).profile, "TOPICS="+topic)
	d.produce(d.client(), []byte("order"))
}

func deadMirrorSource(d *drill) {
	source, tool := d.startMirror()
	d.inject(func() { d.must(source.Kill()) }, health.MirrorFailing, "orders keeps failing: .*refused")
	d.runBlock("failover", "TOPICS="+topic)
	d.produce(d.client(), []byte("order"))
	d.must(tool.Stop(syscall.SIGTERM))
}
