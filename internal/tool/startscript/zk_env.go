package startscript

import (
	"bytes"
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/kalda/kalda/internal/config/schema"
)

// zkEnvScript is the shell code that sources zookeeper-env.sh and java.env from the folder $ZOOCFGDIR.
//
//go:embed zkEnv.sh
var zkEnvScript string

// ZKEnvSourcedVariable is set in the environment once zookeeper-env.sh and java.env have been sourced.
const ZKEnvSourcedVariable = "KALDA_ZKENV_READ"

// ExecWithZKEnv replaces this process with a shell that sources dir's zookeeper-env.sh and java.env, and then
// runs this binary with args. It returns only if dir has neither file, or on an error.
func ExecWithZKEnv(dir string, args []string) error {
	files := zkEnvFiles(dir)
	if len(files) == 0 {
		return nil
	}
	shell, err := exec.LookPath("bash")
	if err != nil {
		shell = "/bin/sh"
	}
	for _, file := range files {
		if err := checkScript(shell, file); err != nil {
			return err
		}
	}
	// The default log folder is the same as without these files, whichever installation ZOOBINDIR names.
	script := "ZOOCFGDIR=$1; kalda_bin=$2; kalda_logs=$3; ZOOBINDIR=${ZOOBINDIR:-$2}; shift 3\n" + zkEnvScript +
		`if [ "$ZOO_LOG_DIR" = "$kalda_bin/../logs" ]; then ZOO_LOG_DIR=$kalda_logs; fi; exec "$0" "$@"`
	logs := filepath.Join(backgroundHome(), "logs")
	argv := append([]string{shell, "-c", script, Executable(), dir, zkBinDir(dir), logs}, args...)
	err = syscall.Exec(shell, argv, append(os.Environ(), ZKEnvSourcedVariable+"=1"))
	return fmt.Errorf("running %s: %w", shell, err)
}

// zkBinDir returns ZOOBINDIR, through which the scripts in configDir find other files. It is the link's
// folder if the configuration or the logs are in the link's installation.
func zkBinDir(configDir string) string {
	home := linkedHome()
	bin := filepath.Join(home, "bin")
	isInUse := home == backgroundHome() || schema.SameFile(configDir, zkConfigDirIn(home))
	if home != "" && isInUse && isDir(bin) {
		return bin
	}
	return filepath.Dir(Executable())
}

// checkScript refuses a script that the shell would run only in part, because of its encoding or a syntax
// error. A server that starts without the script's flags can lose data: without extendedTypesEnabled, for
// example, it deletes the TTL nodes.
func checkScript(shell, file string) error {
	data, err := schema.ReadFile(file)
	if err != nil {
		return err
	}
	hasBOM := bytes.HasPrefix(data, []byte("\ufeff")) && !bytes.HasPrefix(data, []byte("\ufeff#"))
	if hasBOM || bytes.IndexByte(data, 0) >= 0 {
		return fmt.Errorf("%s: a shell cannot read UTF-16 or a byte order mark; save it as plain UTF-8", file)
	}
	if out, err := exec.CommandContext(context.Background(), shell, "-n", file).CombinedOutput(); err != nil {
		return fmt.Errorf("%s cannot parse %s (%w): %s", shell, file, err, bytes.TrimSpace(out))
	}
	return nil
}

// zkEnvFiles returns those of the two scripts that a configuration folder has.
func zkEnvFiles(dir string) (files []string) {
	for _, name := range []string{"zookeeper-env.sh", "java.env"} {
		if path := filepath.Join(dir, name); isFile(path) {
			files = append(files, path)
		}
	}
	return files
}

// ZKConfigDir returns ZooKeeper's configuration folder, or "" if there is none. That is ZOOCFGDIR, or else
// the folder beside the link that was called, whose java.env may hold the flags that require logins. The
// folder beside the binary comes first if it is in use, because earlier releases read only that one.
func ZKConfigDir(getenv func(string) string) string {
	if dir := getenv("ZOOCFGDIR"); dir != "" {
		return dir
	}
	own := zkConfigDirIn(installationPath(""))
	if linkedHome() == "" || own != "" && holdsZKConfig(own) {
		return own
	}
	linked, name := zkConfigDirIn(linkedHome()), cmp.Or(getenv("ZOOCFG"), "zoo.cfg")
	isInUse := isFile(filepath.Join(linked, name)) || len(zkEnvFiles(linked)) > 0
	if own == "" && !isInUse && isFile(filepath.Join("conf", name)) {
		return "" // Without a folder, the tools read this file of the working directory.
	}
	return cmp.Or(linked, own)
}

func zkConfigDirIn(home string) string {
	for _, name := range []string{"conf", "etc/zookeeper"} {
		if dir := filepath.Join(home, name); isDir(dir) {
			return dir
		}
	}
	return ""
}

// holdsZKConfig reports whether a folder has more than the sample in Kalda's download.
func holdsZKConfig(dir string) bool {
	entries, _ := os.ReadDir(dir)
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() != "zoo_sample.cfg" })
}

// IgnoredFlagsScript returns the path of a script next to zoo.cfg that sets -D flags for the server, if the
// environment has no such flags. Kalda does not run the script, so its flags would be lost. Otherwise it
// returns "".
func IgnoredFlagsScript(configPath string, getenv func(string) string) string {
	if getenv("SERVER_JVMFLAGS")+getenv("JVMFLAGS") != "" {
		return ""
	}
	setsFlags := regexp.MustCompile(`(?m)^[^#\n]*\b(SERVER_)?JVMFLAGS\+?=`)
	for _, name := range []string{"java.env", "zookeeper-env.sh"} {
		path := filepath.Join(filepath.Dir(configPath), name)
		if text, _ := schema.ReadFile(path); setsFlags.Match(text) && strings.Contains(string(text), "-D") {
			return path
		}
	}
	return ""
}
