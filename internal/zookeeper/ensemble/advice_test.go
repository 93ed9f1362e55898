package ensemble

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/disk/zklog"
	"github.com/kalda/kalda/internal/platform"
)

// The tests TestAdvice_* provoke each refusal that gives advice, follow the advice, and expect a start.
// TestOperatorAccidents follows the advice to put files back or to restore a link's target, and
// TestEnsemble_RestoreFromBackup that to rename a backup.

// submatch returns the groups of a pattern in a refusal, or nil.
func submatch(refusal error, pattern string) []string {
	return regexp.MustCompile(pattern).FindStringSubmatch(fmt.Sprint(refusal))
}

func moveAway(t *testing.T, paths ...string) {
	for _, path := range paths {
		movePath(t, path, filepath.Join(t.TempDir(), "moved"))
	}
}

func glob(t *testing.T, pattern string) []string {
	paths, err := filepath.Glob(pattern)
	noErrors(t, err)
	return paths
}

// folder is a standalone server's directories and the lines of its zoo.cfg.
type folder struct {
	t           *testing.T
	snaps, logs string // the version-2 directories
	config      []string
}

func (f *folder) start() error {
	cfg := testConfig(f.t, filepath.Dir(f.snaps), append([]string{"dataLogDir=" + filepath.Dir(f.logs)}, f.config...)...)
	s, err := Start(f.t.Context(), Options{Config: cfg, Log: logTo(io.Discard)})
	if err == nil {
		err = s.Stop()
	}
	return err
}

func (f *folder) lose(patterns ...string) {
	for _, pattern := range patterns {
		moveAway(f.t, slices.Concat(glob(f.t, f.snaps+"/"+pattern), glob(f.t, f.logs+"/"+pattern))...)
	}
}

func (f *folder) moveLogs(from, to string) {
	for _, path := range glob(f.t, from+"/log.*") {
		movePath(f.t, path, filepath.Join(to, filepath.Base(path)))
	}
}

func (f *folder) addSuffixToNewestLog() {
	f.lose(zklog.ManifestFileName)
	byZxid := func(a, b string) int { return strings.Compare(fmt.Sprintf("%300s", a), fmt.Sprintf("%300s", b)) }
	newest := slices.MaxFunc(glob(f.t, f.logs+"/log.*"), byZxid)
	movePath(f.t, newest, newest+".fixed")
}

func TestAdvice_Standalone(t *testing.T) {
	original, _ := fullFolder(t)
	for _, test := range standaloneAdvice() {
		t.Run(test.advice, func(t *testing.T) {
			root := copyOf(t, original)
			f := &folder{t: t, snaps: root + "/data/version-2", logs: root + "/log/version-2"}
			test.provoke(f)
			refusal := f.start()
			groups := submatch(refusal, test.advice)
			if groups == nil {
				t.Fatal("the refusal is:", refusal)
			}
			test.follow(f, groups)
			noErrors(t, f.start())
		})
	}
}

type folderAdvice struct {
	advice  string // a pattern
	provoke func(*folder)
	follow  func(f *folder, groups []string)
}

func standaloneAdvice() []folderAdvice {
	addLine := func(f *folder, g []string) { f.config = append(f.config, g[1]) }
	misplaceLogs := func(f *folder) { f.moveLogs(f.logs, f.snaps) }
	return []folderAdvice{
		{
			`(\S+) and (\S+), and datadir.autocreate is false: create it`,
			func(f *folder) { f.config = []string{"datadir.autocreate=false"}; moveAway(f.t, f.snaps, f.logs) },
			func(f *folder, g []string) { noErrors(f.t, os.Mkdir(g[1], 0o755), os.Mkdir(g[2], 0o755)) },
		},
		{
			`the log.\* files belong in (\S+); move them there`, misplaceLogs,
			func(f *folder, g []string) { f.moveLogs(f.snaps, g[1]) },
		},
		{`correct dataDir and dataLogDir`, misplaceLogs, func(f *folder, _ []string) { f.logs = f.snaps }},
		{
			`any write after (\S+) is missing.*move the others away`,
			func(f *folder) { f.lose("log.*", zklog.ManifestFileName) },
			func(f *folder, g []string) {
				moveAway(f.t, slices.DeleteFunc(glob(f.t, f.snaps+"/snapshot.*"), func(p string) bool { return p == g[1] })...)
			},
		},
		{
			`(\S+) seems to be the newest log: restore it as (\S+),`, (*folder).addSuffixToNewestLog,
			func(f *folder, g []string) { movePath(f.t, g[1], f.logs+"/"+g[2]) },
		},
		{
			`(\S+) seems to be the newest log.*move it to another directory`, (*folder).addSuffixToNewestLog,
			func(f *folder, g []string) { moveAway(f.t, g[1]) },
		},
		{
			`there is no snapshot.* (\S+) in zoo.cfg starts from them alone`,
			func(f *folder) { f.lose("snapshot.*") }, addLine,
		},
		{
			`no snapshot in .* can be read.* (\S+) in zoo.cfg starts from them alone`,
			func(f *folder) {
				for _, path := range glob(f.t, f.snaps+"/snapshot.*") {
					noErrors(f.t, os.Truncate(path, 20))
				}
			}, addLine,
		},
		{
			`(\S+) holds a snapshot or a log: give the file its own name back`,
			func(f *folder) { movePath(f.t, f.snaps+"/snapshot.0", f.snaps+"/"+zklog.ManifestFileName) },
			func(f *folder, g []string) { movePath(f.t, g[1], f.snaps+"/snapshot.0") },
		},
	}
}

func TestAdvice_NoStartFromIncompleteLogs(t *testing.T) {
	root, _ := fullFolder(t)
	f := &folder{t: t, snaps: root + "/data/version-2", logs: root + "/log/version-2"}
	f.lose("snapshot.*", "log.1")
	if err := f.start(); err == nil || strings.Contains(err.Error(), "trust.empty") {
		t.Error("the refusal is:", err)
	}
}

// Each refusal names one more thing that quorum SASL needs.
func TestAdvice_QuorumSASL(t *testing.T) {
	const module = " { org.apache.zookeeper.server.auth.DigestLoginModule required " +
		`user_a="p" username="a" password="p"; };`
	withCluster(t, 0, "", func(t *testing.T, c *cluster) {
		for id := 1; id <= 3; id++ {
			config, jaas := serverLines(3)+"quorum.auth.serverRequireSasl=true\n", ""
			m := c.add(id, config)
			for range 4 {
				refusal := m.tryStart()
				if g := submatch(refusal, `needs (quorum\.auth\.\w+=true)`); g != nil {
					config += g[1] + "\n"
					m.configure(config)
				} else if g := submatch(refusal, `JAAS section (\w+): it is not in the file named by (\S+)`); g != nil {
					jaas, m.flags = jaas+g[1]+module, g[2]+"="+m.dir+"/jaas.conf"
					c.check(os.WriteFile(m.dir+"/jaas.conf", []byte(jaas), 0o600))
				} else {
					t.Fatal("the refusal is:", refusal)
				}
			}
			m.start()
		}
		leader, _ := c.settle()
		leader.session().fill(1)
	})
}

func TestAdvice_PortInUse(t *testing.T) {
	for _, port := range []string{":2181", ":3888"} {
		withCluster(t, 0, "", func(t *testing.T, c *cluster) {
			m := c.add(1, serverLines(3))
			c.add(2, serverLines(3)).start()
			other, err := c.net.Host(m.name).Listen(port)
			c.check(err)
			if refusal := m.tryStart(); !errors.Is(refusal, platform.ErrAddrInUse) {
				t.Fatal("the refusal is:", refusal)
			}
			c.check(other.Close())
			m.start()
			c.settle()
		})
	}
}
