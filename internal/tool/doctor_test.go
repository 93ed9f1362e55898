package tool

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/tool/cli"
)

func TestDoctor(t *testing.T) {
	file := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(file, []byte("node.id=x\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]struct {
		text string
		code int
	}{
		"--help":                       {"--bootstrap-server", 0},
		"--version":                    {cli.KafkaVersion, 0},
		"--bogus":                      {"bogus is not a recognized option", 2},
		"a b":                          {"at most one configuration file", 2},
		"-b nohost":                    {"Invalid url", 2},
		"-b 127.0.0.1:1":               {"cannot connect to the bootstrap server", 2},
		file:                           {"ERROR    config: Invalid value x", 2},
		file + " --json":               {`"errors": 1`, 2},
		file + " --override node.id=y": {"Invalid value y", 2},
	} {
		out, errs, code := runKalda(t, "", append([]string{"kalda", "doctor"}, strings.Fields(line)...)...)
		if code != want.code || !strings.Contains(out+errs, want.text) {
			t.Errorf("doctor %s: %d\n%s%s", line, code, out, errs)
		}
	}
}

func TestDoctorReadsTheConfigurationFoldersScripts(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "zoo.cfg")
	check(t, os.WriteFile(file, []byte("dataDir="+dir), 0o600))
	check(t, os.WriteFile(filepath.Join(dir, "java.env"), []byte("SERVER_JVMFLAGS=-Dzookeeper.authProvider.1=a.B"), 0o600))
	for confDir, want := range map[string]string{dir: "Java class a.B", "": "ZOOCFGDIR=" + dir} {
		cmd := kaldaCommand(t, "doctor", file)
		cmd.Env = append(cmd.Env, "ZOOCFGDIR="+confDir)
		if out, _ := cmd.CombinedOutput(); !strings.Contains(string(out), want) {
			t.Errorf("ZOOCFGDIR=%s: %s; want %q", confDir, out, want)
		}
	}
}
