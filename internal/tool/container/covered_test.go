//go:build unix

package container

import (
	"strings"
	"testing"
)

func TestNewDataGoesToTheVolumeThatAnAnonymousOneCovers(t *testing.T) {
	const (
		data, substitute = "/var/lib/kafka/data", "/var/lib/kafka/data.kalda-4"
		formatted        = "/meta.properties "
	)
	for name, c := range map[string]struct {
		logDirs, files string
		covered        bool
		want           string // empty for a refusal
	}{
		"default folder":        {"", "", true, substitute},
		"named folder":          {data + "/a", "", true, substitute + "/a"},
		"existing data":         {data, data + formatted, true, data},
		"not covered":           {data, "", false, data},
		"not writable":          {data, substitute, true, data},
		"next container":        {"", substitute + formatted, true, substitute},
		"image without volumes": {"", substitute + formatted, false, substitute},
		"data in both":          {data, data + formatted + substitute + formatted, true, ""},
	} {
		e := newEnvironment(t, "KAFKA_NODE_ID=4")
		if c.logDirs != "" {
			e.vars["KAFKA_LOG_DIRS"] = e.imagePath(c.logDirs)
		}
		for file := range strings.FieldsSeq(c.files) {
			if err := writePrivateFile(e.imagePath(file), ""); err != nil {
				t.Fatal(err)
			}
		}
		e.mounts = []mount{{point: e.imagePath("/var/lib/kafka")}}
		if c.covered {
			e.mounts = append(e.mounts, mount{point: e.imagePath(data), anonymous: true})
		}
		plan, err := e.planKafka()
		if (err != nil) != (c.want == "") || err == nil && plan.settings["log.dirs"] != e.imagePath(c.want) {
			t.Errorf("%s: log.dirs=%s, %v", name, plan.settings["log.dirs"], err)
		}
	}
}

func TestNewZooKeeperDataGoesToTheCoveredVolume(t *testing.T) {
	e := newEnvironment(t, "ZOOKEEPER_CLIENT_PORT=2181 ZOOKEEPER_SERVER_ID=2")
	parent := e.imagePath("/var/lib/zookeeper")
	e.mounts = []mount{{point: parent}, {point: parent + "/data", anonymous: true}, {point: parent + "/log", anonymous: true}}
	plan, err := e.planZooKeeper()
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"dataDir=" + parent + "/data.kalda-2", "dataLogDir=" + parent + "/log.kalda-2"} {
		if !strings.Contains(plan.configText, want) {
			t.Errorf("zoo.cfg lacks %s:\n%s", want, plan.configText)
		}
	}
}
