package inittool

import (
	"crypto/x509"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/disk/sidefile"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/security/authority"
	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/doctor"
	"github.com/kalda/kalda/internal/tool/storagetool"
	"github.com/kalda/kalda/internal/transport/porttest"
)

func run(t *testing.T, tool func(*cli.Env, []string) int, line string, wantCode int) string {
	t.Helper()
	var out strings.Builder
	env := &cli.Env{Out: &out, Err: &out, Getenv: func(key string) string {
		return map[string]string{"XDG_CONFIG_HOME": "home"}[key]
	}}
	if code := tool(env, strings.Fields(line)); code != wantCode {
		t.Fatalf("%s: exit code %d\n%s", line, code, &out)
	}
	return out.String()
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func content(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	check(t, err)
	return string(data)
}

// accepts reports whether a trust store accepts a key store's certificate as a client's.
func accepts(t *testing.T, trustStore, keyStore string) bool {
	t.Helper()
	chain, err := certs.Store{Path: keyStore}.Trusted()
	check(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(content(t, trustStore)))
	usages := []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	_, err = chain[0].Verify(x509.VerifyOptions{Roots: roots, KeyUsages: usages})
	return err == nil
}

func TestBadInputWritesNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	for line, want := range map[string]string{
		"--nodes a,b,authority":                       "another purpose",
		"--nodes 127.0.0.1,127.0.0.2,::1 --data d":    "{host}",
		"--nodes a --override num.partitions=many":    "num.partitions",
		"--nodes a --ca-cert x":                       "--ca-key",
		"--nodes a --zookeeper --override tickTime=x": "tickTime",
		"--nodes a --days 0":                          "--days",
		"--nodes a --renew":                           "cannot be combined",
		"--renew":                                     "must be a folder",
	} {
		if got := run(t, Run, "c "+line, 1); !strings.Contains(got, want) {
			t.Errorf("%s printed %q; want %q in it", line, got, want)
		}
		if _, err := os.Stat("c"); err == nil {
			t.Fatalf("%s wrote files", line)
		}
	}
}

func TestWarnsOfListenersOnOtherPorts(t *testing.T) {
	const moved = "listeners=CLIENT://a:7092,INTERNAL://a:9091,CONTROLLER://a:9093"
	for options, want := range map[string]int{
		"--override " + moved + " --override advertised." + moved: 1,
		"--override advertised." + moved:                          0,
		"--port-offset 100":                                       0,
	} {
		t.Chdir(t.TempDir())
		got := run(t, Run, "c --nodes a "+options, 0)
		if n := strings.Count(got, "no listener has that port"); n != want {
			t.Errorf("init %s warned of %d ports; want %d:\n%s", options, n, want, got)
		}
	}
}

func TestOwnAuthority(t *testing.T) {
	t.Chdir(t.TempDir())
	company, err := authority.New("company", time.Now())
	check(t, err)
	key, err := company.Key()
	check(t, err)
	check(t, os.WriteFile("company.pem", append(company.Certificates(), key...), 0o600))
	run(t, Run, "c --nodes a,b,c --ca-cert company.pem --ca-key company.pem", 0)
	if !accepts(t, "company.pem", "c/a/tls/server-1.pem") {
		t.Error("the company's clients refuse a node")
	}
	if accepts(t, "c/b/tls/peers-ca.crt", "c/a/tls/server-1.pem") {
		t.Error("a certificate of the company passes as a node's")
	}
	check(t, filepath.Walk("c", func(path string, info fs.FileInfo, err error) error {
		if err != nil || info.IsDir() {
			return err
		}
		public := info.Mode()&0o077 != 0 && runtime.GOOS != "windows"
		if public && filepath.Ext(path) != ".crt" || strings.Contains(content(t, path), string(key)) {
			t.Errorf("%s reveals a secret", path)
		}
		return nil
	}))
	run(t, Run, "c --nodes a,b,c", 1)
	run(t, Run, "c --renew", 1)
	run(t, Run, "c --renew --ca-key c/authority/peers-1.key", 1)
	run(t, Run, "c --renew --ca-key company.pem", 0)
}

func TestNodesOneRotationStepApartAcceptEachOther(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, Run, "c --nodes a,b,c", 0)
	takeRotationSteps(t, "", []string{"trust", "sign", "retire"})
}

// takeRotationSteps replaces the authorities of the cluster c, and checks that no step shuts out a node.
func takeRotationSteps(t *testing.T, options string, steps []string) {
	t.Helper()
	for _, step := range steps {
		before := "before-" + strings.Fields(step)[0]
		check(t, os.CopyFS(before, os.DirFS("c/a/tls")))
		run(t, Run, "c --renew-authority "+step+options, 0)
		for trust, key := range map[string]string{"/ca.crt": "/server-1.pem", "/peers-ca.crt": "/peer-1.pem"} {
			if !accepts(t, before+trust, "c/a/tls"+key) || !accepts(t, "c/a/tls"+trust, before+key) {
				t.Errorf("%s: %s is refused", step, key)
			}
		}
	}
	if accepts(t, "c/a/tls/peers-ca.crt", "before-trust/peer-1.pem") {
		t.Error("the retired authority is still trusted")
	}
}

func TestAddAndReplace(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, Run, "c --nodes a,b,c --override log.retention.ms=-1", 0)
	run(t, Run, "c --add d", 0)
	run(t, Run, "c --add d", 1)
	run(t, Run, "c --replace b=e", 0)
	run(t, Run, "c --replace a", 0)
	for file, want := range map[string]string{
		"d/server.properties": "log.retention.ms=-1\n",
		"e/server.properties": "node.id=2\n",
		"a/server.properties": "=a:9093,e:9093,c:9093\n",
		adminFile:             "=a:9092,e:9092,c:9092,d:9092\n",
		prometheusFile:        `["a:9404", "e:9404", "c:9404", "d:9404"]`,
	} {
		if got := content(t, "c/"+file); !strings.Contains(got, want) {
			t.Errorf("%s lacks %s:\n%s", file, want, got)
		}
	}
	if founders, _ := filepath.Glob("c/*/founding.json"); len(founders) != 1 {
		t.Errorf("founders: %v", founders)
	}
}

func TestOnlyTheFirstFormatFounds(t *testing.T) {
	t.Chdir(t.TempDir())
	silent := "controller.quorum.bootstrap.servers=" + porttest.Addr(t) + "," + porttest.Addr(t)
	run(t, Run, "c --nodes 127.0.0.1,127.0.0.2,127.0.0.3 --override "+silent, 0)
	check(t, os.Rename("c/127.0.0.1", "moved"))
	founding := content(t, "moved/founding.json")
	const format = "format -c moved/server.properties"
	run(t, storagetool.Storage, format+" --release-version wrong", 1)
	for _, founds := range []bool{true, false} {
		run(t, storagetool.Storage, format, 0)
		run(t, storagetool.Storage, format, 1)
		run(t, storagetool.Storage, format+" --ignore-formatted", 0)
		p, err := sidefile.LoadProperties(vfs.OS(), "c/data/127.0.0.1/metadata")
		check(t, err)
		if got := strings.Contains(founding, p.DirectoryID); got != founds {
			t.Errorf("has a founder's directory id: %v, want %v", got, founds)
		}
		check(t, os.RemoveAll("c/data"))
		check(t, writeFile("moved/founding.json", founding)) // The folder is copied again.
	}
}

func TestEnsemble(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, Run, "c --zookeeper --nodes 127.0.0.1,127.0.0.2,127.0.0.3", 0)
	run(t, Run, "c --add 127.0.0.4", 0)
	run(t, Run, "c --client shop", 0)
	run(t, Run, "c --client shop", 1)
	check(t, writeFile("c/data/127.0.0.4/zookeeper/myid", content(t, "c/127.0.0.4/myid")))
	cfg, warnings, err := zoocfg.Load("c/127.0.0.4/zoo.cfg", "")
	check(t, err)
	if !cfg.Observer || len(warnings) > 0 {
		t.Errorf("observer: %v, warnings: %v", cfg.Observer, warnings)
	}
	const client = "c/clients/shop.pem"
	if !accepts(t, "c/ca.crt", client) || accepts(t, "c/127.0.0.4/tls/peers-ca.crt", client) {
		t.Error("a client must be trusted as a client only")
	}
	for file, key := range map[string]string{"admin": "admin.pem", "clients/shop": "shop.pem"} {
		expectText(t, content(t, "c/"+file+".properties"), key+"\n")
		expectText(t, content(t, "c/"+file+".properties"), "\nzookeeper.server.principal=\n")
	}
	check(t, writeFile("c/clients/own.properties", "edited"))
	run(t, Run, "c --client own", 0)
	expectText(t, content(t, "c/clients/own.properties"), "edited")
}

func TestAnOldFolderFoundsOnRequest(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, Run, "c --nodes 127.0.0.1", 0)
	const file, format = "c/127.0.0.1/founding.json", "format -c c/127.0.0.1/server.properties"
	check(t, writeFile(file, strings.Replace(content(t, file), `"created": "20`, `"created": "19`, 1)))
	_, advice, _ := strings.Cut(run(t, storagetool.Storage, format, 1), "never run, add")
	run(t, storagetool.Storage, format+" --initial-controllers other", 1)
	got := run(t, storagetool.Storage, format+strings.ReplaceAll(advice, "'", ""), 0)
	if !strings.Contains(got, "voter directory") {
		t.Error(got)
	}
}

func TestTheDoctorSuggestsThePreparedFormat(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, Run, "c --nodes 127.0.0.1 --port-offset 10000 --config-dir etc/{host}", 0)
	check(t, os.CopyFS("etc/127.0.0.1/tls", os.DirFS("c/127.0.0.1/tls")))
	check(t, os.RemoveAll("c/127.0.0.1/tls"))
	_, advice, _ := strings.Cut(run(t, doctor.Command, "c/127.0.0.1/server.properties", 2), "`kalda storage")
	advice, _, _ = strings.Cut(advice, "`")
	run(t, storagetool.Storage, advice, 0)
}

func TestRemoveNode(t *testing.T) {
	for file, option := range map[string]string{"server.properties": "", "zoo.cfg": "--zookeeper"} {
		t.Chdir(t.TempDir())
		run(t, Run, "c --nodes old.test,b,c "+option, 0)
		run(t, Run, "c --add new.test --voter", 0)
		run(t, Run, "c --remove old.test", 0)
		run(t, Run, "c --add e", 0)
		for _, name := range []string{"b/" + file, "e/" + file, prometheusFile, stateFile} {
			if got := content(t, "c/"+name); strings.Contains(got, "old.test") || !strings.Contains(got, "new.test") {
				t.Errorf("want new.test and no old.test in %s:\n%s", name, got)
			}
		}
	}
}

func TestAFailedReplacementRemovesNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, Run, "c --nodes a,b,c", 0)
	check(t, os.RemoveAll("c/a/tls"))
	check(t, writeFile("c/a/tls", "not a folder"))
	run(t, Run, "c --replace a", 1)
	content(t, "c/a/founding.json")
	for _, host := range []string{"a", "b", "c"} {
		check(t, os.Remove("c/"+host+"/server.properties"))
	}
	expectText(t, run(t, Run, "c --replace b", 1), "copy server.properties from a machine")
	content(t, "c/b/founding.json")
}

func TestAddFromAnEditedFile(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, Run, "c --zookeeper --nodes a,b,c", 0)
	original := content(t, "c/a/zoo.cfg")
	check(t, writeFile("c/a/zoo.cfg", strings.ReplaceAll(original, "\n", " \r\n")))
	if got := run(t, Run, "c --add d", 0); strings.Contains(got, "Warning") {
		t.Error(got)
	}
	check(t, writeFile("c/a/zoo.cfg", strings.Replace(original, "sslQuorum=true", "", 1)))
	expectText(t, run(t, Run, "c --add e", 0), "lacks sslQuorum.")
}
