package container

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

type mount struct {
	point     string
	anonymous bool // The container engine created the volume, and a new container will not reuse it.
	inMemory  bool
	emptyDir  bool // Kubernetes deletes it with the pod.
}

// readMounts returns the process's mounts, or none if there is no /proc.
func readMounts() []mount {
	text, _ := os.ReadFile("/proc/self/mountinfo")
	return parseMounts(string(text))
}

// parseMounts reads the format of proc_pid_mountinfo(5). Container engines name the folder of an anonymous
// volume with 64 hexadecimal digits.
func parseMounts(text string) (mounts []mount) {
	const sourceField, pointField = 3, 4
	anonymous := regexp.MustCompile(`/[0-9a-f]{64}(/_data)?$`)
	escapes := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
	for line := range strings.Lines(text) {
		if fields := strings.Fields(line); len(fields) > pointField {
			mounts = append(mounts, mount{
				point:     filepath.Clean(escapes.Replace(fields[pointField])),
				anonymous: anonymous.MatchString(fields[sourceField]),
				inMemory:  strings.Contains(line, " - tmpfs "),
				emptyDir:  strings.Contains(fields[sourceField], "/kubernetes.io~empty-dir/"),
			})
		}
	}
	return mounts
}

// mountsAbove returns the volumes at and above dir, beginning with the one that holds it.
func (e *environment) mountsAbove(dir string) (above []mount) {
	for _, m := range slices.Backward(e.mounts) { // Of two mounts at one point, the later is visible.
		if isWithin(dir, m.point) && !isWithin(e.imagePath("/"), m.point) {
			above = append(above, m)
		}
	}
	slices.SortStableFunc(above, func(a, b mount) int { return len(b.point) - len(a.point) })
	return above
}

// warnIfEphemeral warns about each data folder that does not outlive the container. It does not stop the
// start, because tests want exactly that.
func (e *environment) warnIfEphemeral(dirs ...string) {
	for _, dir := range slices.Compact(slices.Sorted(slices.Values(dirs))) {
		if danger := e.describeEphemeral(resolveLinks(dir)); dir != "" && danger != "" {
			e.warn("the data in %s %s", dir, danger)
		}
	}
}

// describeEphemeral says how the data in dir can vanish, or returns "".
func (e *environment) describeEphemeral(dir string) string {
	const remedy = "; to keep data, mount a named or persistent volume at that folder"
	switch above := e.mountsAbove(dir); {
	case len(above) == 0 && (e.vars["KALDA_ROOT"] != "" || len(e.mounts) == 0):
		return "" // This is not a container.
	case len(above) == 0:
		return "is on no volume, and vanishes when the container is removed" + remedy
	case above[0].inMemory:
		return "is on a tmpfs, and vanishes when the container or its pod stops" + remedy
	case above[0].emptyDir:
		return "is on an emptyDir, and vanishes with the pod" + remedy
	case !above[0].anonymous:
		return ""
	case len(above) > 1 && !above[1].anonymous:
		return fmt.Sprintf("is NOT on the volume mounted at %s, but on an anonymous volume that covers it, and vanishes when the container is removed; copy it out, and mount your volume at %s instead",
			above[1].point, above[0].point)
	}
	return "is on an anonymous volume, and vanishes when the container is removed" + remedy
}

// resolveLinks follows the symbolic links in a path whose last parts may not exist yet.
func resolveLinks(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(resolveLinks(parent), filepath.Base(path))
	}
	return path
}

// useLogVolume has the node write its log files if a volume is mounted where Apache's image writes them.
func (e *environment) useLogVolume() error {
	dir := e.imagePath("/opt/kafka/logs")
	if e.vars["LOG_DIR"] != "" || len(e.mountsAbove(dir)) == 0 {
		return nil
	}
	return os.Setenv("LOG_DIR", dir)
}
