package localcluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/zoocfg"
)

// serverData is what a voter's directories show of its earlier runs.
type serverData struct {
	dir     string
	started bool // it has taken part in an election
	written bool // it holds log entries, so a majority had started
}

// checkSettingsFile refuses to replace a lost cluster.properties, because a new one would not match the data.
func (f *Folder) checkSettingsFile(file string) error {
	if _, err := os.Stat(file); !errors.Is(err, fs.ErrNotExist) {
		return nil // Reading the file reports any other error.
	}
	if !hasFile(f.Dir, "kafka-*/meta.properties", "zookeeper-*/myid") {
		return nil
	}
	return fmt.Errorf("%s is missing, but the folder holds a cluster. "+
		"Create the file again with two lines: nodes=N, where N is the number of nodes, and the cluster.id line of any Kafka node's meta.properties", file)
}

// checkMajority refuses a cluster in which most servers have lost their data. They would start empty, could
// elect each other, and would then overwrite the others' data.
func (f *Folder) checkMajority(survey func(id int) serverData) error {
	var empty, written []string
	for id := 1; id <= len(f.Ports); id++ {
		if s := survey(id); s.written {
			written = append(written, s.dir)
		} else if !s.started {
			empty = append(empty, s.dir)
		}
	}
	if len(written) == 0 || len(empty) <= len(f.Ports)/2 {
		return nil
	}
	return fmt.Errorf("the data in %s is missing. The servers without data are a majority, and could erase the data in %s. "+
		"Restore the folders, or move %s away to start a new cluster",
		strings.Join(empty, " and "), strings.Join(written, " and "), f.Dir)
}

func (f *Folder) kafkaData(id int) serverData {
	dir := f.kafkaDir(id)
	if !f.Regenerate {
		if cfg, _, err := config.Load(dir+".properties", nil); err == nil {
			dir = cfg.MetadataLogDir
		}
	}
	return serverData{
		dir:     dir,
		started: hasFile(dir, "__cluster_metadata-0/quorum-state"),
		written: hasFile(dir, "__cluster_metadata-0/*.log"),
	}
}

func (f *Folder) zooKeeperData(id int) serverData {
	dir, logDir := f.zooKeeperDir(id), f.zooKeeperDir(id)
	if !f.Regenerate {
		if cfg, _, err := zoocfg.Load(dir+".cfg", ""); err == nil {
			dir, logDir = cfg.DataDir, cfg.DataLogDir
		}
	}
	return serverData{
		dir:     dir,
		started: hasFile(dir, "version-2/snapshot.*"),
		written: hasFile(dir, "version-2/snapshot.[^0]*") || hasFile(logDir, "version-2/log.*"),
	}
}

// hasFile reports whether dir holds a file that matches a pattern and is not empty.
func hasFile(dir string, patterns ...string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // Only a malformed pattern fails.
		return slices.ContainsFunc(names, func(name string) bool {
			info, err := os.Stat(filepath.Join(dir, name))
			return err == nil && info.Size() > 0
		})
	})
}
