//go:build processes && linux

package drills

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/test/hosts"
	"github.com/kalda/kalda/test/launch"
)

const (
	syncCalls     = "fsync,fdatasync,pwritev2" // The last writes and syncs at once.
	smallSegments = "segment.bytes=2097152"
	oneCopy       = "min.insync.replicas=1"
)

func fullDisk(d *drill) {
	victim := d.startCluster(3)[1]
	d.createTopic("2", oneCopy, smallSegments)
	client, value := d.client(), make([]byte, 512<<10)
	d.inject(func() {
		for range 2 * diskMiB { // The last of these wait until there is space again.
			client.Produce(d.Ctx, &kgo.Record{Value: value}, nil)
		}
	}, health.DiskFull, "on broker 2 is full", health.DiskSpaceLow)
	d.wantText(d.runBlock("du", "DIRECTORY="+victim.Data), "orders-0")
	d.runBlock("retention.bytes", "BYTES=4000000")
	d.produce(client, value)
}

func lowDiskSpace(d *drill) {
	d.startCluster(1)
	d.createTopic("1", smallSegments)
	d.inject(func() { d.produceMiB(diskMiB * 2 / 3) }, health.DiskSpaceLow, "on broker 1")
	d.followLink(health.DiskFull)
	d.runBlock("retention.bytes", "BYTES=4000000")
}

// slowDown delays a server's system calls, and follows the runbook with strace as the program to stop.
func (d *drill) slowDown(server *launch.Process, calls, delay, pattern string) {
	var culprit *launch.Process
	d.inject(func() { culprit = d.tamper(server, calls, "delay_enter="+delay) }, health.DiskSlow, pattern)
	d.runBlock("kill", fmt.Sprint("OTHER_PID=", culprit.Pid()))
}

func slowDisk(d *drill) {
	victim := d.startCluster(3)[1]
	d.createTopic("2:1:3")
	d.keepProducing()
	d.slowDown(victim.Process, syncCalls, "400ms", "broker 2 is slow")
}

func (d *drill) firstSegment(k *launch.Kafka) string {
	files, err := k.PartitionFiles(topic+"-0", ".log")
	d.must(err)
	return files[0]
}

// stalledDisk freezes a file system. strace would stop the broker at each of its system calls, which on a busy
// machine makes it unresponsive before the stall is known.
func stalledDisk(d *drill) {
	nodes := d.initFolder("cluster", 3, "")
	d.access = d.logIn(nodes[0])
	victim := nodes[1]
	d.must(hosts.CreateDisk(victim.Process, diskMiB<<20))
	victim.Data = filepath.Join(victim.Dir, "data")
	d.unmountAtEnd(victim.Data)
	d.must(victim.AppendConfig("log.dirs=" + victim.Data))
	d.start(nodes...)
	d.createTopic("2:1:3")
	d.produceMiB(1)
	d.keepProducing()
	defer func() { d.must(hosts.ControlDisk(victim.Process, hosts.Thaw)) }()
	d.inject(func() { d.must(hosts.ControlDisk(victim.Process, hosts.Freeze)) },
		health.DiskSlow, "broker 2 is stalled")
}

func failedDisk(d *drill) {
	nodes := d.initFolder("cluster", 3, "")
	d.access = d.logIn(nodes[0])
	victim := nodes[1]
	d.must(victim.AppendConfig("log.dirs=" + victim.Data + "," + d.mountDisk(victim.Data+"2")))
	d.start(nodes...)
	d.createTopic("2:1:3")
	d.produceMiB(1)
	d.keepProducing()
	segments, err := filepath.Glob(victim.Data + "*/orders-0/*.log")
	d.must(err)
	var fault *launch.Process
	d.inject(func() { fault = d.tamper(victim.Process, "pwrite64", "error=EIO", "-P", segments[0]) },
		health.LogDirOffline, "of broker 2 is offline")
	d.must(fault.Stop(syscall.SIGTERM))
	d.runUnitBlock(victim)
}

func damage(d *drill) {
	victim := d.startCluster(3)[1]
	d.createTopic("2", oneCopy)
	producer := d.client()
	for _, word := range []string{"first", "second", "third"} {
		d.produce(producer, []byte(word))
	}
	d.inject(func() {
		segment, err := os.OpenFile(d.firstSegment(victim), os.O_RDWR, 0)
		d.must(err)
		defer segment.Close()
		content, readErr := io.ReadAll(segment)
		_, err = segment.WriteAt([]byte("X"), int64(bytes.Index(content, []byte("second"))))
		d.must(readErr, err)
		consumer := d.client(kgo.ConsumeTopics(topic))
		d.repeat(time.Second, func(ctx context.Context) { consumer.PollFetches(ctx) })
	}, health.RecordsDamaged, `broker 2 .*no other replica.*orders-0 \(offsets 1 to 1\)`)
	d.runBlock("--reset-offsets", "OFFSET=2")
	d.runBlock("delete-records", "DELETE_BEFORE=2")
}

func storeOutage(d *drill) {
	store := d.mountDisk(filepath.Join(d.Work, "store"))
	d.startCluster(1, "kalda.remote.storage.url=file://"+store+`
remote.log.storage.system.enable=true
remote.log.manager.task.interval.ms=2000
rlmm.config.remote.log.metadata.topic.replication.factor=1
rlmm.config.remote.log.metadata.topic.num.partitions=1`)
	d.createTopic("1", smallSegments, "remote.storage.enable=true")
	d.inject(func() {
		d.must(syscall.Mount("", store, "", syscall.MS_REMOUNT|syscall.MS_RDONLY, ""))
		d.produceMiB(5)
	}, health.RemoteStoreFailing, "broker 1 .*read-only file system")
	d.runBlock("mount", "STORE="+store)
}
