//go:build unix

package container

import (
	"errors"
	"os"
	"path/filepath"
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
	for _, want := range []string{"dataDir=" + parent + "/data.kalda-zk2", "dataLogDir=" + parent + "/log.kalda-zk2"} {
		if !strings.Contains(plan.configText, want) {
			t.Errorf("zoo.cfg lacks %s:\n%s", want, plan.configText)
		}
	}
}

func TestAnUnreadableSubstituteStopsTheStart(t *testing.T) {
	e := newEnvironment(t, "KAFKA_NODE_ID=4")
	parent := e.imagePath("/var/lib/kafka")
	e.mounts = []mount{{point: parent}, {point: parent + "/data", anonymous: true}}
	// A link to itself stands for another user's folder, because not even root can read it.
	err := errors.Join(os.MkdirAll(parent, 0o750), os.Symlink("data.kalda-4", parent+"/data.kalda-4"))
	if err != nil {
		t.Fatal(err)
	}
	if plan, err := e.planKafka(); err == nil {
		t.Errorf("the node starts without its data, in %s", plan.settings["log.dirs"])
	}
}

func TestKafkaAndZooKeeperCanMountTheSameFolder(t *testing.T) {
	e := newEnvironment(t, "")
	kafka, _ := e.substituteFor(e.imagePath(confluentKafkaData.data), 1)
	zooKeeper, _ := e.substituteFor(e.imagePath(confluentZooKeeperData.data), 1)
	if filepath.Base(kafka) == filepath.Base(zooKeeper) {
		t.Errorf("both use %s", filepath.Base(kafka))
	}
}

func TestZooKeepersLogsDoNotOutliveItsSnapshots(t *testing.T) {
	e := newEnvironment(t, "ZOOKEEPER_CLIENT_PORT=2181")
	parent := e.imagePath("/var/lib/zookeeper")
	e.mounts = []mount{{point: parent}, {point: parent + "/data", anonymous: true}, {point: parent + "/log", anonymous: true}}
	if err := writePrivateFile(parent+"/data/myid", "2"); err != nil {
		t.Fatal(err)
	}
	data, log, err := e.zooKeeperDirs(confluentZooKeeperData)
	if err != nil || data != parent+"/data" || log != parent+"/log" {
		t.Errorf("dataDir=%s, dataLogDir=%s, %v", data, log, err)
	}
}

func TestTheDataPathIsKeptOnRequestUnlessASubstituteHasData(t *testing.T) {
	e := newEnvironment(t, "KAFKA_NODE_ID=4 KALDA_KEEP_DATA_PATH=yes")
	data := e.imagePath("/var/lib/kafka/data")
	e.mounts = []mount{{point: filepath.Dir(data)}, {point: data, anonymous: true}}
	wantLogDir := func(want string) {
		if plan, err := e.planKafka(); err != nil || plan.settings["log.dirs"] != want {
			t.Errorf("log.dirs=%s, %v; want %s", plan.settings["log.dirs"], err, want)
		}
	}
	wantLogDir(data)
	if err := writePrivateFile(data+".kalda-4/meta.properties", ""); err != nil {
		t.Fatal(err)
	}
	wantLogDir(data + ".kalda-4")
}
