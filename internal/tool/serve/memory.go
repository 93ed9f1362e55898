package serve

import (
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path"
	"runtime/debug"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/config/zksetting"
	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/core/memory"
	"github.com/kalda/kalda/internal/platform/garbage"
)

// memoryLimit is the process's memory limit in bytes and where it was set. A limit of zero means none.
type memoryLimit struct {
	limit  int64
	source string
}

// limitKafkaMemory finds the process's memory limit, passes it to the garbage collector, and returns it.
func limitKafkaMemory(cfg *config.Server, log *slog.Logger) memory.Limit {
	found := findMemoryLimit(cfg.Int64(setting.KaldaMemoryLimit), debug.SetMemoryLimit(-1), os.DirFS("/"))
	return found.apply(log)
}

// minLimitForLockedCode is the smallest memory limit whose margin beside the heap holds the used code.
const minLimitForLockedCode = 256 << 20

// keepCodeInMemory does so if the memory limit and the system allow it.
func keepCodeInMemory(limit memory.Limit, log *slog.Logger) {
	if limit > 0 && limit < minLimitForLockedCode {
		return
	}
	if err := lockCode(); err != nil {
		log.Info("the binary is not locked in memory; if it is on a data disk, raise `ulimit -l` to its size", "error", err)
	}
}

// limitZooKeeperMemory is limitKafkaMemory for ZooKeeper. GOMEMLIMIT only steers its garbage collector,
// because a soft limit is no reason to refuse znodes.
func limitZooKeeperMemory(cfg *zoocfg.Config, log *slog.Logger) memory.Limit {
	found := findMemoryLimit(cfg.Long(zksetting.KaldaMemoryLimit), math.MaxInt64, os.DirFS("/"))
	return found.apply(log)
}

func (m memoryLimit) apply(log *slog.Logger) memory.Limit {
	limit := memory.Limit(m.limit)
	if limit == 0 {
		return 0
	}
	log.Info(fmt.Sprintf("memory is limited to %d MiB by %s", limit>>20, m.source))
	if m.source != "GOMEMLIMIT" {
		debug.SetMemoryLimit(min(limit.Heap(), debug.SetMemoryLimit(-1)))
		garbage.SetLimit(limit.Heap())
	}
	return limit
}

// findMemoryLimit returns the first limit that is set and fits into the container: kalda.memory.limit, then
// GOMEMLIMIT, which the runtime has already applied, then the container's own.
func findMemoryLimit(configured int64, goMemLimit int64, root fs.FS) memoryLimit {
	container := cgroupLimit(root)
	switch {
	case configured >= 0 && (container == 0 || configured <= container):
		return memoryLimit{configured, "kalda.memory.limit"}
	case goMemLimit < memory.Limit(container).Heap():
		return memoryLimit{goMemLimit, "GOMEMLIMIT"}
	case container > 0:
		return memoryLimit{container, "the container"}
	}
	return memoryLimit{}
}

// limitFiles are the files of a control group that hold a memory limit, each with the text before the number.
var limitFiles = map[string]string{
	"memory.max":            "",                           // v2
	"memory.high":           "",                           // v2; above it, the kernel all but stops the process
	"memory.limit_in_bytes": "",                           // v1
	"memory.stat":           "hierarchical_memory_limit ", // v1; covers parents that a container cannot see
}

// unlimited is below the huge number by which cgroup v1 says that there is no limit.
const unlimited = 1 << 60

// limitOfGroup returns the lowest limit in the folder of one control group, or unlimited.
func limitOfGroup(root fs.FS, dir string) int64 {
	lowest := int64(unlimited)
	for name, label := range limitFiles {
		text, _ := fs.ReadFile(root, path.Join(dir, name)) // A missing file sets no limit.
		_, rest, _ := strings.Cut(string(text), label)
		number, _, _ := strings.Cut(rest, "\n")
		if n, err := strconv.ParseInt(number, 10, 64); err == nil && n > 0 {
			lowest = min(lowest, n)
		}
	}
	return lowest
}

// cgroupLimit returns the lowest memory limit of this process's control groups and their parents, or 0 if
// there is none.
func cgroupLimit(root fs.FS) int64 {
	text, err := fs.ReadFile(root, "proc/self/cgroup")
	if err != nil {
		return 0
	}
	lowest := int64(unlimited)
	for line := range strings.Lines(string(text)) {
		f := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(f) != 3 {
			continue
		}
		base := "sys/fs/cgroup"
		switch {
		case f[0] == "0" && f[1] == "":
		case strings.Contains(","+f[1]+",", ",memory,"):
			base = "sys/fs/cgroup/memory"
		default:
			continue
		}
		// In a container, the group's path may be the host's path, which does not exist in the container. Then only
		// the root group's file is found.
		for dir := path.Clean("/" + f[2]); ; dir = path.Dir(dir) {
			lowest = min(lowest, limitOfGroup(root, path.Join(base, dir)))
			if dir == "/" {
				break
			}
		}
	}
	if lowest == unlimited {
		return 0
	}
	return lowest
}
