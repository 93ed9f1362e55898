package admin

import (
	"os"
	"os/user"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/version"
)

type envEntry struct{ name, value string }

// environment is envi's list. Tools look for the java.* names, so they describe this process.
func environment() []envEntry {
	host, _ := os.Hostname()
	dir, _ := os.Getwd()
	exe, _ := os.Executable()
	name, home := "unknown", ""
	if u, err := user.Current(); err == nil {
		name, home = u.Username, u.HomeDir
	}
	used, total := memory()
	limit := debug.SetMemoryLimit(-1)
	mb := func(n int64) string { return strconv.FormatInt(n>>20, 10) + "MB" }
	return []envEntry{
		{"zookeeper.version", version.ZooKeeper()},
		{"host.name", host},
		{"java.version", runtime.Version()},
		{"java.vendor", "none: this is a Go program"},
		{"java.home", ""},
		{"java.class.path", exe},
		{"java.library.path", ""},
		{"java.io.tmpdir", os.TempDir()},
		{"java.compiler", "<NA>"},
		{"os.name", osName()},
		{"os.arch", runtime.GOARCH},
		{"os.version", osRelease()},
		{"user.name", name},
		{"user.home", home},
		{"user.dir", dir},
		{"os.memory.free", mb(total - used)},
		{"os.memory.max", mb(limit)},
		{"os.memory.total", mb(total)},
	}
}

func osName() string {
	if runtime.GOOS == "linux" {
		return "Linux"
	}
	return runtime.GOOS
}

func osRelease() string {
	text, err := os.ReadFile("/proc/sys/kernel/osrelease")
	if err != nil {
		return "unknown"
	}
	return strings.TrimSpace(string(text))
}

// memory reports the process's memory usage.
func memory() (used, total int64) {
	samples := []metrics.Sample{
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/total:bytes"},
	}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64()), int64(samples[1].Value.Uint64())
}
