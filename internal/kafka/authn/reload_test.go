//go:build unix

package authn

import (
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/internal/transport/memnet"
)

const directoryProvider = "config.providers=dir\n" +
	"config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider"

// mount replaces the files of dir as the kubelet does, by swapping one symbolic link.
func mount(dir string, files map[string]string) {
	version := must(os.MkdirTemp(dir, ".."))
	for name, text := range files {
		must(0, os.WriteFile(filepath.Join(version, name), []byte(text), 0o600))
		os.Symlink("..data/"+name, filepath.Join(dir, name))
	}
	must(0, os.Symlink(version, dir+"/..next"))
	must(0, os.Rename(dir+"/..next", dir+"/..data"))
}

func tlsSecret(t *testing.T, name string) map[string]string {
	ca := certtest.NewCA(t)
	files := map[string]string{"ca.crt": string(must(os.ReadFile(ca.TrustStore().Path)))}
	block, rest := pem.Decode(must(os.ReadFile(ca.Issue(name).Path)))
	for ; block != nil; block, rest = pem.Decode(rest) {
		file := "tls.key"
		if block.Type == "CERTIFICATE" {
			file = "tls.crt"
		}
		files[file] += string(pem.EncodeToMemory(block))
	}
	return files
}

func (f *fixture) reloadFiles() error {
	return f.node.ReloadFiles(f.t.Context(), func() config.Dynamic { return config.Dynamic{} })
}

func TestAMountedTLSSecretReloads(t *testing.T) {
	for _, settings := range []string{
		"ssl.keystore.location=%[1]s\nssl.truststore.location=%[1]s/ca.crt",
		"ssl.keystore.key=${dir:%[1]s:tls.key}\nssl.keystore.certificate.chain=${dir:%[1]s:tls.crt}\n" +
			"ssl.truststore.certificates=${dir:%[1]s:ca.crt}",
	} {
		synctest.Test(t, func(t *testing.T) {
			f, dir := newFixture(t), t.TempDir()
			mount(dir, tlsSecret(t, "first"))
			must(0, f.load("SSL", directoryProvider, "ssl.keystore.type=PEM\nssl.truststore.type=PEM",
				fmt.Sprintf(settings, dir)))
			_, https, err := f.node.HTTPS()
			must(0, err)
			second, mismatched := tlsSecret(t, "second"), tlsSecret(t, "third")
			mismatched["tls.key"] = second["tls.key"]
			for _, files := range []map[string]string{second, mismatched, {}} {
				mount(dir, files)
				time.Sleep(2 * time.Second)
				f.reloadFiles()
				f.contains(f.node.Certificate("X").Subject, "second")
				f.contains(https.Leaf().Subject, "second")
				f.contains(f.node.find("X").state.Load().tls.Trusts(https), "<nil>")
			}
		})
	}
}

func TestMountedPasswordsReload(t *testing.T) {
	for _, inJAASFile := range []bool{false, true} {
		f, dir := newFixture(t), t.TempDir()
		set := func(password string) {
			mount(dir, map[string]string{
				"a": password, "jaas.conf": "KafkaServer { " + plainModule + `user_a="` + password + `"; };`,
			})
		}
		as := func(password string) string {
			return login("PLAIN", plainModule+`username="a" password="`+password+`"`)
		}
		set(secret + "1")
		if inJAASFile {
			f.properties[jaasFileProperty] = dir + "/jaas.conf"
			f.serve("SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN")
		} else {
			f.serve("SASL_PLAINTEXT", directoryProvider, offer("PLAIN", plainModule+`user_a="${dir:`+dir+`:a}"`))
		}
		f.expect("<a>", as(secret+"1"))
		set(secret + "2")
		f.contains(f.reloadFiles(), "<nil>")
		for _, broken := range []map[string]string{{}, {"a": "", "jaas.conf": ""}} {
			mount(dir, broken)
			if f.reloadFiles() == nil {
				t.Errorf("no error for the files %v", broken)
			}
			f.expect("<a>", as(secret+"2"))
			f.expect("Invalid username or password", as(secret+"1"))
		}
	}
}

func TestAFailedReloadIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, logins, stores := newFixture(t), t.TempDir(), t.TempDir()
		mount(logins, map[string]string{"a": "revoked"})
		mount(stores, tlsSecret(t, "first"))
		must(0, f.load("SASL_SSL", directoryProvider, offer("PLAIN", plainModule+`user_a="${dir:`+logins+`:a}"`),
			fmt.Sprintf("ssl.keystore.location=%[1]s\nssl.truststore.location=%[1]s/ca.crt", stores)))
		mount(logins, map[string]string{"a": secret})
		mount(stores, map[string]string{"tls.key": ""})
		if f.reloadFiles() == nil {
			t.Error("no error for a half-written key store")
		}
		mount(stores, tlsSecret(t, "second"))
		time.Sleep(time.Minute)
		f.contains(f.reloadFiles(), "<nil>")
		if f.node.CheckPassword("a", "revoked") == nil {
			t.Error("the old password still works")
		}
	})
}

func TestANewIssuerFromAConfigProviderWaitsForThePeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, dir, network := newFixture(t), t.TempDir(), memnet.New()
		original := tlsSecret(t, "localhost")
		mount(dir, original)
		must(0, f.load("SSL", directoryProvider, "ssl.keystore.type=PEM\nssl.truststore.type=PEM",
			"inter.broker.listener.name=X\nssl.client.auth=required", "advertised.listeners=X://localhost:2",
			fmt.Sprintf("ssl.keystore.key=${dir:%[1]s:tls.key}\nssl.keystore.certificate.chain=${dir:%[1]s:tls.crt}", dir),
			fmt.Sprintf("ssl.truststore.certificates=${dir:%s:ca.crt}", dir)))
		peers := []string{"down:2"}
		f.node.cfg.Network = network.Host("localhost")
		f.node.cfg.HasPeers = func() bool { return true }
		f.node.cfg.PeerAddrs = func(string) []string { return peers }
		old := f.node.Certificate("X")

		mount(dir, tlsSecret(t, "localhost"))
		f.contains(f.reloadFiles(), "no peer has confirmed")
		scope := f.node.cfg.Server.WithResolvedSecrets(config.Dynamic{})
		f.contains(f.node.Reconfigure(t.Context(), scope), "no peer has confirmed")
		f.contains(f.node.Certificate("X").Equal(old), "true")

		// An operator who puts the old secret back withdraws the new authority too.
		mount(dir, original)
		f.contains(f.reloadFiles(), "<nil>")
		for _, l := range f.node.current() {
			if stores := l.state.Load().tls; stores != nil {
				for _, authority := range stores.Authorities() {
					f.contains(old.CheckSignatureFrom(authority), "<nil>")
				}
			}
		}

		mount(dir, tlsSecret(t, "localhost"))
		f.contains(f.reloadFiles(), "no peer has confirmed")
		peers = nil
		time.Sleep(reloadRetryInterval)
		f.contains(f.reloadFiles(), "<nil>")
		f.contains(f.node.Certificate("X").Equal(old), "false")
	})
}
