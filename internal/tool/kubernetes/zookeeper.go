package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/tool/serve"
	"github.com/kalda/kalda/internal/tool/startscript"
)

// ensembleSizeFile lies beside myid, and holds the number of servers at the volume's first start.
const ensembleSizeFile = "ensemble-size"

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
	if id > 1 && in.options.Has("probe-listener") && !in.options.Has("check") {
		if err := await(context.Background(), in.env.Out, in.checkSizeIsAccepted); err != nil {
			return 0, err
		}
	}
	if err := claimDataDir(in.settings["dataDir"], id, countServers(in.settings)); err != nil {
		return 0, err
	}
	file := in.runFile("zoo.cfg")
	if err := writeProperties(file, in.settings); err != nil {
		return 0, err
	}
	if in.options.Has("check") {
		_, warnings, err := serve.LoadZooKeeper(startscript.KaldaZooKeeper, []string{file}, in.env.Getenv)
		in.warn(warnings...)
		return 0, err
	}
	stopProbe, err := in.serveProbe(func(context.Context) {})
	if err != nil {
		return 0, err
	}
	defer stopProbe()
	return in.env.Servers.RunZooKeeper([]string{file}), nil
}

// checkSizeIsAccepted holds back a server with a new volume. After a reinstall with more servers, the new
// ones could be a majority, and serve an empty tree. Server 1 belongs to an ensemble of any size, and runs
// only if claimDataDir accepts the size. An ensemble that serves has passed this check before.
func (in *invocation) checkSizeIsAccepted(ctx context.Context) error {
	if _, err := os.Stat(filepath.Join(in.settings["dataDir"], "myid")); err == nil {
		return nil
	}
	for i, host := range serverHosts(in.settings) {
		route := "ready"
		if i == 0 {
			route = "live"
		}
		if in.checkHealth(ctx, host, route) == nil {
			return nil
		}
	}
	return errors.New("this volume is new, so the server starts only once server 1 runs or the ensemble serves")
}

// serverHosts returns the servers' hosts in the order of their ids, which begin at 1.
func serverHosts(settings map[string]string) (hosts []string) {
	for i := range countServers(settings) {
		host, _, _ := strings.Cut(settings["server."+strconv.Itoa(i+1)], ":")
		hosts = append(hosts, host)
	}
	return hosts
}

func countServers(settings map[string]string) (count int) {
	for key := range settings {
		if strings.HasPrefix(key, "server.") {
			count++
		}
	}
	return count
}

// claimDataDir refuses the volume of another server, or of an ensemble of another size. No hook sees a
// reinstall on old claims. With another size, servers that lack committed writes could form a majority, and
// this one would give up its tree for theirs.
func claimDataDir(dir string, id, size int) error {
	if dir == "" {
		return errors.New("the setting dataDir is required")
	}
	file := filepath.Join(dir, "myid")
	owner, err := readOrRecord(file, id)
	if err != nil {
		return err
	}
	if owner != strconv.Itoa(id) {
		return fmt.Errorf("%s says that this volume belongs to server %q, but this pod is server %d", file, owner, id)
	}
	file = filepath.Join(dir, ensembleSizeFile)
	oldSize, err := readOrRecord(file, size)
	if err != nil {
		return err
	}
	if oldSize != strconv.Itoa(size) {
		return fmt.Errorf("%s says that this volume was used with replicas=%s, and replicas=%d could lose its znodes: reinstall with the old value, or delete all claims to start empty",
			file, oldSize, size)
	}
	return nil
}

// readOrRecord returns the text in a file. If there is none, it first writes the number there.
func readOrRecord(file string, number int) (string, error) {
	data, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	if text := strings.TrimSpace(string(data)); text != "" {
		return text, nil
	}
	return strconv.Itoa(number), vfs.WriteFile(vfs.OS(), file, fmt.Appendln(nil, number))
}
