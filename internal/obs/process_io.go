package obs

import (
	"os"
	"strconv"
	"strings"
)

// ProcessIO returns the bytes that this process has caused to be read from and written to storage devices.
// Reads from the page cache do not count. Only Linux reports them, and not in every sandbox.
func ProcessIO() (read, written int64, ok bool) {
	text, err := os.ReadFile("/proc/self/io")
	if err != nil {
		return 0, 0, false
	}
	return parseProcessIO(string(text))
}

func parseProcessIO(text string) (read, written int64, ok bool) {
	fields := map[string]string{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(line, ":")
		fields[name] = strings.TrimSpace(value)
	}
	read, readErr := strconv.ParseInt(fields["read_bytes"], 10, 64)
	written, writeErr := strconv.ParseInt(fields["write_bytes"], 10, 64)
	return read, written, readErr == nil && writeErr == nil
}
