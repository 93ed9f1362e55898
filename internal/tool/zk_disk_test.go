package tool

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/daemon"
	"github.com/kalda/kalda/internal/tool/dump"
)

const zkGolden = "../disk/zklog/testdata/golden/version-2/"

func runZK(t *testing.T, in string, run func(*cli.Env, []string) int, args ...string) (out, errs string, code int) {
	t.Helper()
	var o, e bytes.Buffer
	env := &cli.Env{In: strings.NewReader(in), Out: &o, Err: &e, Getenv: func(string) string { return "" }}
	code = run(env, args)
	return o.String(), e.String(), code
}

// The output equals that of Apache's tools for the same files.
func TestZKDiskTools_AsApache(t *testing.T) {
	stamp := regexp.MustCompile(`"timestamp":\d+`)
	for _, c := range []struct {
		want    string
		runTool func(*cli.Env, []string) int
		args    []string
	}{
		{"txnlog_1.txt", dump.ZKTxnLog, []string{zkGolden + "log.1"}},
		{"snapshot_26.txt", dump.ZKSnapshot, []string{zkGolden + "snapshot.26.gz"}},
		{"snapshot_26.json", dump.ZKSnapshot, []string{"-json", zkGolden + "snapshot.26.gz"}},
	} {
		want, err := os.ReadFile("testdata/zk/" + c.want)
		if err != nil {
			t.Fatal(err)
		}
		got, errs, code := runZK(t, "", c.runTool, c.args...)
		got, w := stamp.ReplaceAllString(got, ""), stamp.ReplaceAllString(string(want), "")
		if got != w || code != 0 {
			gl, wl := strings.Split(got, "\n"), strings.Split(w, "\n")
			for i := range min(len(gl), len(wl)) {
				if gl[i] != wl[i] {
					t.Errorf("%s:%d:\n got %.200q\nwant %.200q", c.want, i+1, gl[i], wl[i])
					break
				}
			}
			t.Errorf("%s: %d lines instead of %d, code %d %s", c.want, len(gl), len(wl), code, errs)
		}
	}
}

func TestZKTxnLog_RecoverAndChop(t *testing.T) {
	b, err := os.ReadFile(zkGolden + "log.24")
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "log.24")
	whole := bytes.Clone(b)
	b[150] ^= 1
	if err := os.WriteFile(file, b, 0o600); err != nil {
		t.Fatal(err)
	}
	out, _, code := runZK(t, "", dump.ZKTxnLog, file)
	if code != 0 || strings.Count(out, "CRC ERROR - ") != 1 || !strings.Contains(out, "EOF reached after 3 txns.") {
		t.Errorf("dumping a damaged log exited with %d; want 0, one CRC ERROR and 3 transactions in:\n%s",
			code, out)
	}
	if _, errs, code := runZK(t, "n\n", dump.ZKTxnLog, "-r", file); code != 1 || errs == "" {
		t.Errorf("a declined recovery exited with %d and printed %q; want 1 and an error", code, errs)
	}
	out, errs, code := runZK(t, "", dump.ZKTxnLog, "-r", "-y", file)
	if code != 0 || !strings.Contains(out, "CRC FIXED - ") || !strings.Contains(out, "written with 1 fixed CRC error(s)") {
		t.Errorf("the recovery exited with %d; want 0 and one fixed CRC error in:\n%s%s", code, out, errs)
	}
	if err := os.WriteFile(file, whole, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, errs, code := runZK(t, "", dump.ZKTxnLog, "-c", file, "-z", "0x25"); code != 0 {
		t.Errorf("chopping exited with %d; want 0\n%s", code, errs)
	}
	if after, _ := os.ReadFile(file); !bytes.Equal(after, whole) {
		t.Error("chopping changed the original")
	}
	if out, _, _ := runZK(t, "", dump.ZKTxnLog, file+".chopped37"); !strings.Contains(out, "EOF reached after 2 txns.") {
		t.Error(out)
	}
	if _, errs, code := runZK(t, "", dump.ZKTxnLog, file+"x"); code != 1 || !strings.HasPrefix(errs, "File doesn't exist") {
		t.Errorf(`dumping a missing file exited with %d and printed %q; want 1 and "File doesn't exist"`,
			code, errs)
	}
}

func TestZKCleanup(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, "version-2"), os.DirFS(zkGolden)); err != nil {
		t.Fatal(err)
	}
	if _, errs, code := runZK(t, "", daemon.ZKCleanup, dir, "-n", "2"); code != 1 || !strings.Contains(errs, "greater than or equal") {
		t.Errorf(`-n 2 exited with %d and printed %q; want 1 and "greater than or equal"`, code, errs)
	}
	out, errs, code := runZK(t, "", daemon.ZKCleanup, dir, "-n", "3")
	if code != 0 || errs != "" || strings.Count(out, "Removing file: ") != 1 || !strings.HasSuffix(out, "snapshot.0\n") {
		t.Errorf("-n 3 exited with %d and printed %q, %q; want 0, only snapshot.0 removed, and no error",
			code, out, errs)
	}
}
