package kubernetes

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/textfile"
)

// nodeID returns the pod's ordinal in its StatefulSet.
func (in *invocation) nodeID() (int, error) {
	text := in.env.Getenv("KALDA_NODE_ID")
	id, err := strconv.Atoi(text)
	if err != nil || id < 0 {
		return 0, fmt.Errorf("KALDA_NODE_ID must hold the pod's ordinal, not %q", text)
	}
	return id, nil
}

// runFile returns the path of a generated file.
func (in *invocation) runFile(name string) string {
	return filepath.Join(in.options.ValueOr("run-dir", ""), name)
}

func (in *invocation) warn(warnings ...string) {
	for _, warning := range warnings {
		fmt.Fprintln(in.env.Err, "WARN", warning)
	}
}

func writeProperties(path string, settings map[string]string) error {
	var text strings.Builder
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		fmt.Fprintf(&text, "%s=%s\n", textfile.Escape(key), textfile.Escape(settings[key]))
	}
	return replaceFile(path, text.String())
}

// replaceFile writes a private file, of which a reader never sees a part.
func replaceFile(path, text string) error {
	return vfs.WritePrivateFile(path, []byte(text), vfs.SyncNothing, nil)
}
