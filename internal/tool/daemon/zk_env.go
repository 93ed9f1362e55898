package daemon

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/startscript"
)

// WithZKEnv wraps a ZooKeeper tool with the behavior that all of Apache's scripts share: it accepts a leading
// "--config DIR", and applies the settings in zookeeper-env.sh and java.env. These two files are shell
// scripts, and may call ulimit or umask. So if either exists, this process execs a shell, which sources them
// and then execs the tool again, under the same process id.
func WithZKEnv(tool func(*cli.Env, []string) int) func(*cli.Env, []string) int {
	return func(env *cli.Env, args []string) int {
		dir := startscript.ZKConfigDir(env.Getenv)
		if len(args) > 1 && args[0] == "--config" {
			dir, args = args[1], args[2:]
		}
		// `kalda help` and shell completion call the tool with --help, which must not source the two files.
		isSourced := env.Getenv(startscript.ZKEnvSourcedVariable) != ""
		if dir != "" && !isSourced && !slices.Equal(args, []string{"--help"}) {
			if err := startscript.ExecWithZKEnv(dir, append([]string{env.Name}, args...)); err != nil {
				fmt.Fprintln(env.Err, err)
				return 1
			}
		}
		inner := *env
		inner.Getenv = func(name string) string {
			if name == "ZOOCFGDIR" {
				return dir
			}
			return env.Getenv(name)
		}
		return tool(&inner, args)
	}
}

// zooCfgPath returns the path of the configuration file: name, or else ZOOCFG, or else zoo.cfg. A name
// without a directory is looked up in the configuration folder.
func zooCfgPath(env *cli.Env, name string) string {
	name = cmp.Or(name, env.Getenv("ZOOCFG"), "zoo.cfg")
	if filepath.Base(name) != name {
		return name
	}
	return filepath.Join(cmp.Or(env.Getenv("ZOOCFGDIR"), "conf"), name)
}
