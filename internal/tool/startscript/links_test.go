package startscript

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// inOwnInstallation reports whether the test runs in a copy of the test binary with a folder of its own. If not,
// it runs the test in one. go test keeps all packages' binaries in one folder, in which others create logs.
func inOwnInstallation(t *testing.T) bool {
	const name = "own-installation.test"
	if filepath.Base(Executable()) == name {
		return true
	}
	binary, err := os.ReadFile(Executable())
	path := filepath.Join(t.TempDir(), "bin", name)
	if err := errors.Join(err, os.Mkdir(filepath.Dir(path), 0o700), os.WriteFile(path, binary, 0o700)); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), path, "-test.run=^"+t.Name()+"$").CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
	return false
}

func TestALinkUsesItsOwnInstallation(t *testing.T) {
	if !inOwnInstallation(t) {
		return
	}
	t.Chdir(t.TempDir())
	for _, path := range []string{"z/bin/README", "z/conf/java.env", "z/logs/old"} {
		writeFile(t, path, "")
	}
	if err := os.Symlink(Executable(), "z/bin/zkServer.sh"); err != nil {
		t.Fatal(err)
	}
	called := os.Args[0]
	t.Cleanup(func() { os.Args[0] = called })
	os.Args[0] = "z/bin/zkServer.sh"
	if dir := ZKConfigDir(getenv(nil)); dir != "z/conf" {
		t.Errorf("the configuration is in %q", dir)
	}
	if out, _ := ZKServer.BackgroundFiles(getenv(nil)); filepath.Dir(out) != "z/logs" {
		t.Errorf("the output is in %s", out)
	}
}
