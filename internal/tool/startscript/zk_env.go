package startscript

import (
	"bytes"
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
	files := slices.DeleteFunc([]string{filepath.Join(dir, "zookeeper-env.sh"), filepath.Join(dir, "java.env")},
		func(file string) bool {
			info, err := os.Stat(file)
			return err != nil || info.IsDir()
		})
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
	script := "ZOOCFGDIR=$1; shift\n" + zkEnvScript + `exec "$0" "$@"`
	argv := append([]string{shell, "-c", script, Executable(), dir}, args...)
	err = syscall.Exec(shell, argv, append(os.Environ(), ZKEnvSourcedVariable+"=1"))
	return fmt.Errorf("running %s: %w", shell, err)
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

// ZKConfigDir returns ZooKeeper's configuration folder: ZOOCFGDIR, or else that of the installation that
// contains this binary. It returns "" if there is neither.
func ZKConfigDir(getenv func(string) string) string {
	if dir := getenv("ZOOCFGDIR"); dir != "" {
		return dir
	}
	for _, dir := range []string{installationPath("conf"), installationPath("etc/zookeeper")} {
		if info, err := os.Stat(dir); err == nil && info.IsDir() {
			return dir
		}
	}
	return ""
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
