//go:build processes

package backup

import (
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"syscall"

	"github.com/kalda/kalda/test/launch"
)

// method is a way to back up one node. It works in the node's folder, where the log directory is volume/data.
type method struct {
	name   string
	blocks bool // The volume is a file system of its own, and the backup is an image of it.
	backUp func(*site, *launch.Kafka) error
}

const (
	cp          = "rm -rf backup; cp -a volume/data backup"
	rsync       = "rsync -a volume/data/ backup"
	rsyncDelete = "rsync -a --delete volume/data/ backup"
)

var methods = []method{
	{name: "cp", backUp: func(s *site, n *launch.Kafka) error { return s.lastPass(n, cp) }},
	{name: "rsync", backUp: func(s *site, n *launch.Kafka) error {
		return errors.Join(firstPass(n, rsync), s.awaitTurnover(n), s.lastPass(n, rsync))
	}},
	{name: "rsync-delete", backUp: func(s *site, n *launch.Kafka) error {
		return errors.Join(firstPass(n, rsyncDelete), s.awaitTurnover(n), s.lastPass(n, rsyncDelete))
	}},
	{name: "rsync-then-stopped", backUp: func(s *site, n *launch.Kafka) error {
		return errors.Join(firstPass(n, rsync), s.awaitTurnover(n), s.copyStopped(n, rsync))
	}},
	{name: "stopped", backUp: func(s *site, n *launch.Kafka) error { return s.copyStopped(n, cp) }},
	{name: "snapshot", blocks: true, backUp: (*site).snapshot},
}

func shell(n *launch.Kafka, script string) error {
	return n.Env.Run(n.Dir, []string{"LC_ALL=C"}, "sh", "-ec", script)
}

var (
	vanishedFile    = regexp.MustCompile(`vanished|No such file|replaced while`)
	vanishedSegment = regexp.MustCompile(`compacted-\d/\d+\.log['"]|-checkpoint['"]`)
)

func firstPass(n *launch.Kafka, command string) error {
	if err := shell(n, command); err != nil && !vanishedFile.MatchString(err.Error()) {
		return err
	}
	return nil
}

// lastPass repeats a copy that has missed a compacted segment or a checkpoint, as the manual says. After a few
// attempts it pauses the load, because on a slow machine every pass would meet a compaction.
func (s *site) lastPass(n *launch.Kafka, command string) error {
	pass := func() error {
		err := shell(n, command)
		if err != nil && vanishedFile.MatchString(err.Error()) && !vanishedSegment.MatchString(err.Error()) {
			return nil
		}
		return err
	}
	for range 3 {
		if pass() == nil {
			return nil
		}
	}
	s.load.paused.Store(true)
	defer s.load.paused.Store(false)
	return n.Await(pass)
}

func (s *site) copyStopped(n *launch.Kafka, command string) error {
	return errors.Join(n.Stop(syscall.SIGTERM), shell(n, command), n.Launch(), s.Await(s.InSync))
}

// snapshot copies what the node's disk holds at one moment, without the writes that are only in memory.
func (s *site) snapshot(n *launch.Kafka) error {
	if err := errors.Join(shell(n, "sync -f volume"), s.awaitTurnover(n), n.Signal(syscall.SIGSTOP)); err != nil {
		return err
	}
	// Syncing a new file commits the names of all others. cmp shows that the kernel wrote nothing meanwhile.
	err := n.Await(func() error {
		return shell(n, "touch volume/x; sync volume/x; cp --sparse=always disk backup; cmp disk backup")
	})
	return errors.Join(err, n.Signal(syscall.SIGCONT), s.Await(s.InSync))
}

// awaitTurnover waits until retention has deleted the node's active segment, and the next one too.
func (s *site) awaitTurnover(n *launch.Kafka) error {
	passed, active := 0, ""
	return s.Await(func() error {
		segments, err := n.PartitionFiles(expiring+"-0", ".log")
		if err == nil && segments[0] > active {
			passed, active = passed+1, segments[len(segments)-1]
		}
		if passed <= 2 {
			return errors.Join(err, fmt.Errorf("%s is not deleted yet", active))
		}
		return nil
	})
}

func (s *site) createVolume(n *launch.Kafka) error {
	if !s.method.blocks {
		return shell(n, "mkdir volume")
	}
	s.Env.T.Cleanup(func() {
		_ = n.Kill() // It would otherwise exit by itself without its volume, which counts as a failure.
		_ = exec.Command("umount", "--lazy", n.Dir+"/volume").Run()
	})
	return shell(n, "mkdir volume; truncate -s 256M disk; mkfs.ext4 -q disk; mount -o loop disk volume")
}

func (s *site) restoreFiles(n *launch.Kafka) error {
	if s.method.blocks {
		return shell(n, "umount volume; rm disk; cp --sparse=always backup disk; mount -o loop disk volume")
	}
	return shell(n, "rm -r volume/data; cp -a backup volume/data")
}
