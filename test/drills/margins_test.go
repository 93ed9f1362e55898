//go:build processes && linux

package drills

import (
	"syscall"

	"github.com/kalda/kalda/internal/core/health"
)

func differentRetention(d *drill) {
	victim := d.startCluster(3, "log.retention.ms=-1")[1]
	d.inject(func() {
		d.must(victim.AppendConfig("\nlog.retention.ms=60000\n"), victim.Stop(syscall.SIGTERM), victim.Start())
	}, health.SettingsDiffer, "log.retention.ms", awayFindings...)
	d.runUnitBlock(victim, "CONFIG="+victim.ConfigFile, "SETTING=log.retention.ms=-1")
}

func noSpareReplica(d *drill) {
	d.startCluster(3)
	d.inject(func() { d.createTopic("1:2", "min.insync.replicas=2") }, health.SinglePointOfFailure, "topic orders")
	d.runBlock("configs", "MIN_ISR=1")
}

func brokenFile(d *drill) {
	victim := d.startCluster(3)[1]
	goodCopy := victim.ConfigFile + ".good"
	d.must(d.Run(d.Work, nil, "cp", victim.ConfigFile, goodCopy))
	d.inject(func() { d.must(victim.AppendConfig("\nnum.partitions=many\n")) },
		health.RestartWouldFail, "broker 2 would not work after a restart")
	d.runBlock("cp", "GOOD_COPY="+goodCopy, "FILE="+victim.ConfigFile)
}
