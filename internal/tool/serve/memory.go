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

// memory is how much the process may use, and who says so; zero is no limit.
type memory struct {
	limit  int64
	source string
}

// limitMemory finds the process's memory limit, has the collector work harder near it, and returns it.
func limitMemory(cfg *config.Server, log *slog.Logger) int64 {
	m := memoryLimit(cfg.Int64(setting.KaldaMemoryLimit), debug.SetMemoryLimit(-1), os.DirFS("/"))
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

// memoryLimit finds the limit: the key's, else GOMEMLIMIT's, which the runtime has taken already, else the
// container's.
func memoryLimit(key int64, runtime int64, root fs.FS) memory {
	switch {
	case key >= 0:
		return memory{key, "kalda.memory.limit"}
	case runtime < math.MaxInt64:
		return memory{runtime, "GOMEMLIMIT"}
	}
	if n := cgroupLimit(root); n > 0 {
		return memory{n, "the container"}
	}
	return memory{}
}

// cgroupLimit is the least memory limit of this process's control groups; 0 if there is none. Both versions
// are looked at: v2's memory.max, and memory.limit_in_bytes of v1, which says no limit by a huge number.
func cgroupLimit(root fs.FS) int64 {
	const unlimited = 1 << 60
	text, err := fs.ReadFile(root, "proc/self/cgroup")
	if err != nil {
		return 0
	}
	least := int64(unlimited)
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
		// In a container the path may be the host's, which isn't there: then only the top is seen.
		for dir := path.Clean("/" + f[2]); ; dir = path.Dir(dir) {
			b, err := fs.ReadFile(root, path.Join(base, dir, file))
			if n, perr := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64); err == nil && perr == nil && n > 0 {
				least = min(least, n)
			}
			if dir == "/" {
				break
			}
		}
	}
	if least == unlimited {
		return 0
	}
	return least
}
