package startscript

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// linkZKServer makes z/bin/zkServer.sh in a new working directory, and returns that path.
func linkZKServer(t *testing.T) string {
	t.Helper()
	const link = "z/bin/zkServer.sh"
	t.Chdir(t.TempDir())
	writeFile(t, "z/bin/README", "")
	if err := os.Symlink(Executable(), link); err != nil {
		t.Fatal(err)
	}
	return link
}

func TestALinksJavaEnvFindsItsInstallation(t *testing.T) {
	if filepath.Base(os.Args[0]) == "zkServer.sh" {
		t.Fatal(ExecWithZKEnv(ZKConfigDir(getenv(nil)), nil))
	}
	link := linkZKServer(t)
	writeFile(t, "z/conf/logins.sh", "SERVER_JVMFLAGS=-Dlogins")
	// The function replaces the shell's last step, which would run the tests again.
	writeFile(t, "z/conf/java.env", `. "$ZOOKEEPER_PREFIX/conf/logins.sh"
exec() { printf %s "$SERVER_JVMFLAGS $ZOO_LOG_DIR"; }`)
	out, err := exec.CommandContext(t.Context(), link, "-test.run="+t.Name()).CombinedOutput()
	if want := "-Dlogins " + installationPath("logs"); err != nil || string(out) != want {
		t.Errorf("got %q and %v, want %q", out, err, want)
	}
}

func TestALinksUnusedFolderDoesNotHideTheWorkingDirectory(t *testing.T) {
	called := os.Args[0]
	t.Cleanup(func() { os.Args[0] = called })
	for file, want := range map[string]string{"logback.xml": "", "zoo.cfg": "z/conf", "java.env": "z/conf"} {
		os.Args[0] = linkZKServer(t)
		writeFile(t, "conf/zoo.cfg", "")
		writeFile(t, "z/conf/"+file, "")
		if dir := ZKConfigDir(getenv(nil)); dir != want {
			t.Errorf("with %s beside the link, the folder is %q, want %q", file, dir, want)
		}
	}
}
