package logdirs

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

// startManyLogs starts a directory in which each of that many logs has an unsynced record.
func startManyLogs(t *testing.T, logs int, configs ...string) (*fixture, *vfstest.Faults) {
	faults := vfstest.NewFaults(vfs.NewMem())
	f := newFixture(t, inMemory, func(c *Config) {
		c.FS, c.Paths, c.RecoveryCheckpointInterval = faults, []string{"/one"}, time.Minute
		c.InitialTaskDelay, c.RetentionCheckInterval = 7*time.Second, time.Hour
	})
	for i := range logs {
		f.createTopic(fmt.Sprint("t", i), 1000, configs...)
		f.appendOne(fmt.Sprint("t", i))
	}
	f.Start()
	return f, faults
}

// watchTimes returns a function that counts the files with an operation so far, by the time of their first.
func watchTimes(faults *vfstest.Faults, op vfstest.Op, suffix string) func() map[time.Time]int {
	var mu sync.Mutex
	first := map[string]time.Time{}
	faults.Watch(func(_ int, seen vfstest.Op, name string) {
		mu.Lock()
		defer mu.Unlock()
		if _, known := first[name]; seen == op && strings.HasSuffix(name, suffix) && !known {
			first[name] = time.Now()
		}
	})
	return func() map[time.Time]int {
		mu.Lock()
		defer mu.Unlock()
		counts := map[time.Time]int{}
		for _, at := range first {
			counts[at]++
		}
		return counts
	}
}

func TestPeriodicCheckpointSyncsOneLogAtATimeWithinASecond(t *testing.T) {
	for _, logs := range []int{20, 400} {
		synctest.Test(t, func(t *testing.T) {
			_, faults := startManyLogs(t, logs)
			syncs := watchTimes(faults, vfstest.OpSync, ".log")
			time.Sleep(maxCheckpointInterval + time.Second)
			if got := len(syncs()); got != logs {
				t.Errorf("logs were synced at %d moments; want one for each of %d", got, logs)
			}
		})
	}
}

func TestPeriodicRetentionBeginsOneLogAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const logs = 20
		_, faults := startManyLogs(t, logs, "retention.ms=1")
		time.Sleep(6 * time.Second)
		syncs := watchTimes(faults, vfstest.OpSync, ".snapshot")
		time.Sleep(2 * time.Second)
		if got := len(syncs()); got != logs {
			t.Errorf("retention began at %d moments; want one for each of %d logs", got, logs)
		}
	})
}

func TestPausesDoNotLengthenTheIntervalBetweenSyncs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const logs = 200
		f, _ := startManyLogs(t, logs)
		time.Sleep(maxCheckpointInterval + time.Second)
		for i := range logs {
			f.appendOne(fmt.Sprint("t", i))
		}
		time.Sleep(maxCheckpointInterval)
		for i := range logs {
			if l := f.Partition(fmt.Sprint("t", i), 0).Log(); l.RecoveryPoint() < l.EndOffset() {
				t.Fatalf("log %d is unsynced %v after an append; want it synced", i, maxCheckpointInterval)
			}
		}
	})
}
