//go:build linux

package main

import (
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/kalda/kalda/bench/compare"
	"github.com/kalda/kalda/bench/slow"
	"github.com/kalda/kalda/test/launch"
)

// The sides.
const (
	ours        = "kalda"
	mirrorMaker = "mirrormaker"
)

//go:embed mirrormaker.properties
var mirrorMakerProperties string

func (b *benchmark) startMirror(p *launch.Process, source, topics string) error {
	return p.Spawn(nil, b.Kalda, "mirror", "--source", source, "--bootstrap-server", b.destination.Address(),
		"--topics", topics)
}

// startTools starts both and warms MirrorMaker up, unless an earlier row has done so.
func (b *benchmark) startTools() error {
	if b.tools != nil {
		return nil
	}
	if err := b.source.createTopics(topicPartitions, ours, mirrorMaker); err != nil {
		return err
	}
	b.tools = map[string]*launch.Process{ours: b.NewProcess(ours), mirrorMaker: b.NewProcess(mirrorMaker)}
	source := fmt.Sprintf("%s:%d,%s:%[2]d", b.source.Host, b.toolPort, slow.FarHost)
	file := filepath.Join(b.Work, "mirrormaker.properties")
	text := fmt.Appendf(nil, "%ssource.bootstrap.servers=%s\ndestination.bootstrap.servers=%s\n",
		mirrorMakerProperties, source, b.destination.Address())
	err := errors.Join(
		os.WriteFile(file, text, 0o644),
		b.startMirror(b.tools[ours], source, ours),
		b.tools[mirrorMaker].Spawn([]string{"LIBS=" + b.jars, "HEAP=" + launch.FullJVM},
			b.ApacheScript(), "run", "org.apache.kafka.connect.mirror.MirrorMaker", file))
	if err != nil {
		return err
	}
	if err := b.rampUp(); err != nil {
		return err
	}
	const shortest = 100 * time.Second
	rate := 20.0 // a guess, for the size of the first window
	warmUp, err := compare.WarmUntilLevel(shortest, *warmup, func(window time.Duration) (float64, error) {
		c, err := b.copyBacklog(mirrorMaker, rate*window.Seconds(), false)
		rate = c.rate
		return rate, err
	})
	b.results.AddWarmUp("loopback", mirrorMaker, warmUp)
	return err
}

// rampUp has each tool connect and copy a little, unmeasured.
func (b *benchmark) rampUp() error {
	return launch.Each([]string{ours, mirrorMaker}, func(side string) error {
		_, err := b.copyBacklog(side, *size/10, false)
		return err
	})
}

// cost describes one copy.
type cost struct {
	rate float64 // MB/s
	cpu  float64 // seconds for each GB
}

// copyBacklog pauses a tool while that many MB are written, and times their copy. Then it deletes them.
func (b *benchmark) copyBacklog(side string, megabytes float64, syncDisk bool) (cost, error) {
	tool := b.tools[side]
	if err := tool.Signal(syscall.SIGSTOP); err != nil {
		return cost{}, err
	}
	written, errWrite := b.source.write(side, topicPartitions, megabytes)
	if syncDisk {
		syscall.Sync()
	}
	cpuBefore, errCPU := tool.CPU()
	began := time.Now()
	if err := errors.Join(errWrite, errCPU, tool.Signal(syscall.SIGCONT)); err != nil {
		return cost{}, err
	}
	if err := b.awaitCopy(tool, 20*time.Millisecond, side); err != nil {
		return cost{}, err
	}
	took := time.Since(began)
	cpuAfter, err := tool.CPU()
	err = errors.Join(err, b.source.deleteRecords(side))
	if side == mirrorMaker { // kalda mirror copies the deletion.
		err = errors.Join(err, b.destination.deleteRecords(side))
	}
	return cost{rate: written / took.Seconds(), cpu: (cpuAfter - cpuBefore).Seconds() * 1000 / written}, err
}

func (b *benchmark) measureRounds(row string) error {
	for _, turn := range compare.Turns([]string{compare.Control, ours, mirrorMaker}, *rounds) {
		side := turn
		if turn == compare.Control {
			side = mirrorMaker
		}
		c, errCopy := b.copyBacklog(side, *size, true)
		peak, errPeak := b.tools[side].PeakResidentKiB()
		if err := errors.Join(errCopy, errPeak); err != nil {
			return err
		}
		b.results.Add(row, "MB/s", turn, c.rate)
		b.results.Add(row, "CPU s/GB", turn, c.cpu)
		b.results.Add(row, "peak MiB", turn, float64(peak)/1024)
	}
	return nil
}

func (b *benchmark) measureLoopback() error {
	if err := b.startTools(); err != nil {
		return err
	}
	return b.measureRounds("loopback")
}

// measureDistance restarts the source so that the tools, which stay warm, can reach it only over the link.
func (b *benchmark) measureDistance() error {
	const roundTrip = 50 * time.Millisecond
	if err := b.startTools(); err != nil {
		return err
	}
	s := b.source
	far := b.listeners(slow.FarHost)
	if err := errors.Join(s.Stop(syscall.SIGTERM), s.AppendConfig(far)); err != nil {
		return err
	}
	defer b.machine.Apply(slow.Conditions{RoundTrip: roundTrip})()
	if err := errors.Join(s.start(), s.awaitLeaders(ours, mirrorMaker)); err != nil {
		return err
	}
	capacity, err := b.machine.Capacity(b.Ctx, roundTrip)
	if err != nil {
		return err
	}
	b.results.Note("rtt50: %v", capacity)
	if err := b.rampUp(); err != nil {
		return err
	}
	return b.measureRounds("rtt50")
}
