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
)

// memoryLimit is the process's memory limit in bytes and where it was set. A limit of zero means none.
type memoryLimit struct {
	limit  int64
	source string
}

// limitMemory finds the process's memory limit, passes it to the garbage collector, and returns it.
func limitMemory(cfg *config.Server, log *slog.Logger) int64 {
	m := findMemoryLimit(cfg.Int64(setting.KaldaMemoryLimit), debug.SetMemoryLimit(-1), os.DirFS("/"))
	if m.limit == 0 {
		return 0
	}
	log.Info(fmt.Sprintf("memory is limited to %d MiB by %s", m.limit>>20, m.source))
	if m.source != "GOMEMLIMIT" {
		// Leave room for what the runtime does not count, such as the program's code.
		debug.SetMemoryLimit(max(m.limit-m.limit/10-16<<20, m.limit/2))
	}
	return m.limit
}

// findMemoryLimit returns the first limit that is set: kalda.memory.limit, then GOMEMLIMIT, which the runtime
// has already applied, then the container's.
func findMemoryLimit(configured int64, goMemLimit int64, root fs.FS) memoryLimit {
	switch {
	case configured >= 0:
		return memoryLimit{configured, "kalda.memory.limit"}
	case goMemLimit < math.MaxInt64:
		return memoryLimit{goMemLimit, "GOMEMLIMIT"}
	}
	if n := cgroupLimit(root); n > 0 {
		return memoryLimit{n, "the container"}
	}
	return memoryLimit{}
}

// cgroupLimit returns the lowest memory limit of this process's control groups, or 0 if there is none. It
// reads memory.max of cgroup v2 and memory.limit_in_bytes of v1, where a huge number means no limit.
func cgroupLimit(root fs.FS) int64 {
	const unlimited = 1 << 60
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
		base, file := "sys/fs/cgroup", "memory.max"
		switch {
		case f[0] == "0" && f[1] == "":
		case strings.Contains(","+f[1]+",", ",memory,"):
			base, file = "sys/fs/cgroup/memory", "memory.limit_in_bytes"
		default:
			continue
		}
		// In a container, the group's path may be the host's path, which does not exist in the container. Then only
		// the root group's file is found.
		for dir := path.Clean("/" + f[2]); ; dir = path.Dir(dir) {
			b, err := fs.ReadFile(root, path.Join(base, dir, file))
			if n, perr := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64); err == nil && perr == nil && n > 0 {
				lowest = min(lowest, n)
			}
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
