package startscript

import (
	"os"
	"path/filepath"
	"testing"
)

func TestALinkUsesItsOwnInstallation(t *testing.T) {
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
