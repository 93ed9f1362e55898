package container

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/config/schema"
)

const zooKeeperFiles = "version-2/[^.]*"

// layout is where one of the other images keeps a server's data.
type layout struct {
	data, log string // log is ZooKeeper's dataLogDir, if it has one
	volume    string // a mount at or below this path means that the data belongs here

	// declared is set if the Dockerfile declares the volume. It is then mounted in every container, which by
	// itself says nothing about what the operator wants.
	declared bool
}

type mount struct {
	point     string
	anonymous bool // The container engine made it up, and a new container will not find it.
}

var (
	confluentKafkaData = layout{data: "/var/lib/kafka/data", volume: "/var/lib/kafka", declared: true}
	apacheKafkaData    = layout{data: "/tmp/kraft-combined-logs", volume: "/tmp/kraft-combined-logs"}
	bitnamiKafkaData   = layout{data: "/bitnami/kafka/data", volume: "/bitnami"}
	defaultKafkaData   = layout{data: "/tmp/kafka-logs", volume: "/tmp/kafka-logs"}
	kafkaLayouts       = []layout{confluentKafkaData, apacheKafkaData, bitnamiKafkaData, defaultKafkaData}

	apacheZooKeeperData    = layout{data: "/data", log: "/datalog", volume: "/data", declared: true}
	bitnamiZooKeeperData   = layout{data: "/bitnami/zookeeper/data", volume: "/bitnami"}
	confluentZooKeeperData = layout{
		data: "/var/lib/zookeeper/data", log: "/var/lib/zookeeper/log",
		volume: "/var/lib/zookeeper", declared: true,
	}
	zooKeeperLayouts = []layout{apacheZooKeeperData, confluentZooKeeperData, bitnamiZooKeeperData}
)

// chooseLayout decides where the data is when no variable says so. The variables do not always tell which
// image a compose file was written for, so the order is:
//
//  1. the one place that holds data;
//  2. a place that the operator has mounted: first those that the image does not declare, because anonymous
//     volumes cannot be recognized with every engine;
//  3. the usual place for these variables, unless it would end with the container and a volume would not.
func (e *environment) chooseLayout(all []layout, usual layout, variable string) (layout, error) {
	var used []layout
	for _, l := range all {
		switch has, err := e.holdsData(l); {
		case err != nil:
			return l, fmt.Errorf("cannot tell whether %s holds data: %w; set %s", l.data, err, variable)
		case has:
			used = append(used, l)
		}
	}
	switch len(used) {
	case 0:
	case 1:
		return used[0], nil
	default:
		return usual, fmt.Errorf("both %s and %s hold data; set %s to the one that is wanted",
			used[0].data, used[1].data, variable)
	}
	candidates := append([]layout{usual}, all...)
	for _, wanted := range []struct{ declared, anonymous bool }{{false, false}, {true, false}, {true, true}} {
		for _, l := range candidates {
			if l.declared == wanted.declared && e.isMounted(l, wanted.anonymous) {
				return l, nil
			}
		}
	}
	return usual, nil
}

// holdsData reports whether a place has a Kafka node's identity or partitions, or ZooKeeper's files.
func (e *environment) holdsData(l layout) (bool, error) {
	for _, dir := range []string{l.data, cmp.Or(l.log, l.data)} {
		if _, err := os.ReadDir(e.path(dir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return false, err
		}
		for _, pattern := range []string{"meta.properties", "*-[0-9]*/*.log", zooKeeperFiles} {
			if hasFiles(e.path(dir), pattern) {
				return true, nil
			}
		}
	}
	return false, nil
}

// isMounted reports whether a layout's data directory is on a volume of its own, of the given kind.
func (e *environment) isMounted(l layout, anonymous bool) bool {
	return slices.ContainsFunc(e.mounts, func(m mount) bool {
		return (m.anonymous && l.declared) == anonymous &&
			within(m.point, e.path(l.volume)) && within(e.path(l.data), m.point)
	})
}

// within reports whether path is dir or below it. It is false for the dir "/", which is nobody's volume.
func within(path, dir string) bool { return strings.HasPrefix(path+"/", dir+"/") }

// checkNotHidden refuses to start afresh in an anonymous volume that covers a part of one of the operator's
// mounts. An earlier image that did not declare that volume kept its data below it, where no process in the
// container can look.
func (e *environment) checkNotHidden(dir string) error {
	dir = filepath.Clean(dir)
	if hasFiles(dir, "meta.properties") || hasFiles(dir, zooKeeperFiles) {
		return nil
	}
	var above []mount // from the innermost outwards
	for _, m := range e.mounts {
		if within(dir, m.point) {
			above = append(above, m)
		}
	}
	slices.SortStableFunc(above, func(a, b mount) int { return len(b.point) - len(a.point) })
	if len(above) < 2 || !above[0].anonymous || above[1].anonymous {
		return nil
	}
	return fmt.Errorf("this image declares a volume at %[1]s, which is empty and hides whatever the mount at %[2]s has there; "+
		"mount that subfolder at %[1]s too", above[0].point, above[1].point)
}

// readMounts returns nothing where there is no /proc.
func readMounts() []mount {
	text, _ := os.ReadFile("/proc/self/mountinfo")
	return parseMounts(string(text))
}

// parseMounts reads the format of proc_pid_mountinfo(5). Container engines name the folder of an anonymous
// volume with 64 hexadecimal digits.
func parseMounts(text string) (mounts []mount) {
	const sourceField, pointField = 3, 4
	anonymous := regexp.MustCompile(`/[0-9a-f]{64}(/_data)?$`)
	for line := range strings.Lines(text) {
		if fields := strings.Fields(line); len(fields) > pointField {
			mounts = append(mounts, mount{
				point: filepath.Clean(fields[pointField]), anonymous: anonymous.MatchString(fields[sourceField]),
			})
		}
	}
	return mounts
}

// chooseLogDirs sets log.dirs unless the settings name a directory.
func (e *environment) chooseLogDirs(settings map[string]string, usual layout) error {
	if settings["log.dirs"] != "" {
		return nil
	}
	if settings["log.dirs"] = settings["log.dir"]; settings["log.dirs"] != "" {
		// Confluent's and Bitnami's images always set log.dirs, so log.dir had no effect in them.
		return e.checkLogDir(settings["log.dir"], "log.dir (KAFKA_LOG_DIR)", confluentKafkaData, bitnamiKafkaData)
	}
	l, err := e.chooseLayout(kafkaLayouts, usual, "KAFKA_LOG_DIRS")
	settings["log.dirs"] = e.path(l.data)
	return err
}

// checkLogDir refuses a folder that would leave data behind, because the container's earlier image may have
// ignored the setting that names it.
func (e *environment) checkLogDir(dir, setting string, earlier ...layout) error {
	for _, l := range earlier {
		if has, _ := e.holdsData(l); has && !schema.SameFile(dir, e.path(l.data)) {
			return fmt.Errorf("%s holds data, and %s names another folder; set KAFKA_LOG_DIRS to the one that is wanted", l.data, setting)
		}
	}
	return nil
}

// zooKeeperDirs returns dataDir and dataLogDir.
func (e *environment) zooKeeperDirs(usual layout) (data, log string, err error) {
	var l layout
	if data = e.vars["ZOO_DATA_DIR"]; data == "" {
		l, err = e.chooseLayout(zooKeeperLayouts, usual, "ZOO_DATA_DIR")
		data = e.path(l.data)
	} else {
		l = e.layoutWithLogsOf(data, usual)
	}
	if log = data; l.log != "" {
		log = e.path(l.log)
	}
	return data, cmp.Or(e.vars["ZOO_DATA_LOG_DIR"], log), cmp.Or(err, e.checkZooKeeperDirs())
}

// layoutWithLogsOf finds the transaction logs that belong to a dataDir. Without them the server would go back
// to its last snapshot, and with those of another place it would serve another tree.
func (e *environment) layoutWithLogsOf(dataDir string, usual layout) layout {
	for _, l := range zooKeeperLayouts {
		if schema.SameFile(dataDir, e.path(l.data)) && hasFiles(e.path(cmp.Or(l.log, l.data)), "version-2/log.*") {
			return l
		}
	}
	if exists(e.path(apacheZooKeeperData.log + "/version-2")) {
		return apacheZooKeeperData
	}
	return usual
}

// checkZooKeeperDirs refuses a variable that names an unused folder beside the data of an image that ignores
// that variable.
func (e *environment) checkZooKeeperDirs() error {
	for _, ignored := range []struct{ variable, dir string }{
		{"ZOO_DATA_DIR", confluentZooKeeperData.data},
		{"ZOO_DATA_DIR", bitnamiZooKeeperData.data},
		{"ZOO_DATA_LOG_DIR", confluentZooKeeperData.log},
	} {
		named := e.vars[ignored.variable]
		if named != "" && !hasFiles(named, zooKeeperFiles) && hasFiles(e.path(ignored.dir), zooKeeperFiles) {
			return fmt.Errorf("%s holds data, and %s names a folder without any; remove the variable, or move the data", ignored.dir, ignored.variable)
		}
	}
	return nil
}

func hasFiles(dir, pattern string) bool {
	found, _ := fs.Glob(os.DirFS(dir), pattern)
	return len(found) > 0
}
