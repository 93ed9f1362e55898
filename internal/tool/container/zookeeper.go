package container

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/config/imageenv"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/daemon"
	"github.com/kalda/kalda/internal/tool/serve"
)

func runZooKeeper(env *cli.Env, vars imageenv.Variables) int {
	for name, dir := range map[string]string{
		"ZOO_CONF_DIR": "/conf", "ZOO_DATA_DIR": "/data", "ZOO_DATA_LOG_DIR": "/datalog",
	} {
		vars[name] = cmp.Or(vars[name], imagePath(vars, dir))
	}
	if err := prepareZooKeeper(env, vars); err != nil {
		return fail(env, err)
	}
	env.Name = "zkServer"
	return daemon.WithZKEnv(daemon.ZKServer)(env, []string{"--config", vars["ZOO_CONF_DIR"], "start-foreground"})
}

// prepareZooKeeper writes zoo.cfg and myid unless they exist: a reconfiguration may have changed the first,
// and the second belongs to the data. It keeps nothing that is invalid, so that corrected variables take
// effect.
func prepareZooKeeper(env *cli.Env, vars imageenv.Variables) (err error) {
	id := cmp.Or(vars["ZOO_MY_ID"], "1")
	if _, err := strconv.ParseUint(id, 10, 63); err != nil {
		return fmt.Errorf("ZOO_MY_ID=%q is not a number", id)
	}
	config, myID := filepath.Join(vars["ZOO_CONF_DIR"], "zoo.cfg"), filepath.Join(vars["ZOO_DATA_DIR"], "myid")
	if old, err := os.ReadFile(myID); err == nil && vars["ZOO_MY_ID"] != "" &&
		strings.TrimSpace(string(old)) != id {
		fmt.Fprintf(env.Err, "WARN ZOO_MY_ID=%s is ignored, because %s holds another id\n", id, myID)
	}
	var written []string
	for path, text := range map[string]string{config: vars.ZooKeeperConfig(), myID: id + "\n"} {
		if _, statErr := os.Lstat(path); errors.Is(statErr, fs.ErrNotExist) {
			err, written = errors.Join(err, writeFile(path, text)), append(written, path)
		}
	}
	if err == nil && slices.Contains(written, config) {
		_, _, err = serve.LoadZooKeeper([]string{config}, env.Getenv)
	}
	if err != nil {
		for _, path := range written {
			_ = os.Remove(path) // Its write may be what failed.
		}
	}
	return err
}
