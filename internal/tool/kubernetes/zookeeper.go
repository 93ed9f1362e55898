package kubernetes

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/config/zoocfg"
)

func (in *invocation) runZooKeeper() (exitCode int, err error) {
	id, err := in.nodeID()
	if err := cmp.Or(in.options.Require("run-dir"), err); err != nil {
		return 0, err
	}
	stopWatching, err := in.watchUsers(zooKeeperUsers)
	if err != nil {
		return 0, err
	}
	defer stopWatching()
	if err := claimDataDir(in.settings["dataDir"], id); err != nil {
		return 0, err
	}
	file := in.runFile("zoo.cfg")
	if err := writeProperties(file, in.settings); err != nil {
		return 0, err
	}
	if in.options.Has("check") {
		_, warnings, err := zoocfg.Load(file, zoocfg.JVMFlags(in.env.Getenv))
		in.warn(warnings...)
		return 0, err
	}
	return in.env.Servers.RunZooKeeper([]string{file}), nil
}

// claimDataDir writes the file myid, and refuses the volume of another server.
func claimDataDir(dir string, id int) error {
	if dir == "" {
		return errors.New("the setting dataDir is required")
	}
	file := filepath.Join(dir, "myid")
	data, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	switch owner := strings.TrimSpace(string(data)); owner {
	case strconv.Itoa(id):
		return nil
	case "": // A power cut can leave the file empty.
		return replaceFile(file, fmt.Sprintln(id))
	default:
		return fmt.Errorf("%s says that this volume belongs to server %q, but this pod is server %d", file, owner, id)
	}
}
