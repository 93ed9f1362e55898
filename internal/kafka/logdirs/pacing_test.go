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
func startManyLogs(t *testing.T, logs int) (*fixture, *vfstest.Faults) {
	faults := vfstest.NewFaults(vfs.NewMem())
	f := newFixture(t, inMemory, func(c *Config) {
		c.FS, c.Paths, c.RecoveryCheckpointInterval = faults, []string{"/one"}, time.Minute
	})
	for i := range logs {
		f.createTopic(fmt.Sprint("t", i), 1000)
		f.appendOne(fmt.Sprint("t", i))
	}
	f.Start()
	return f, faults
}

// watchSyncs returns a function that counts the segments that were synced, by the time of their first sync.
func watchSyncs(faults *vfstest.Faults) func() map[time.Time]int {
	var mu sync.Mutex
	first := map[string]time.Time{}
	faults.Watch(func(_ int, op vfstest.Op, name string) {
		mu.Lock()
		defer mu.Unlock()
		if _, known := first[name]; op == vfstest.OpSync && strings.HasSuffix(name, ".log") && !known {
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
			syncs := watchSyncs(faults)
			time.Sleep(maxCheckpointInterval + time.Second)
			if got := len(syncs()); got != logs {
				t.Errorf("logs were synced at %d moments; want one for each of %d", got, logs)
			}
		})
	}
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
