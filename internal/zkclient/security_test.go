package zkclient

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/core/setup"
	"github.com/kalda/kalda/internal/security/certs/certtest"
)

func TestLoadSecurity_KafkaSettingsOverrideSystemProperties(t *testing.T) {
	load := func(key, value string) (Security, error) {
		return LoadSecurity(map[string]string{"zookeeper.ssl.keyStore.location": "missing"}, map[string]string{
			"zookeeper.ssl.client.enable": "true", "zookeeper.ssl.keystore.location": certtest.NewCA(t).Issue("me").Path, key: value,
		}, nil)
	}
	s, err := load("zookeeper.ssl.endpoint.identification.algorithm", "")
	if err != nil || !s.Authenticates() || !s.TLSOptions.SkipHostnameVerification {
		t.Errorf("LoadSecurity() = %+v, %v; want authentication without host name verification", s, err)
	}
	for key, want := range map[string]string{
		"ssl.client.enable": "not true or false", "ssl.crl.enable": "revocation", "sasl.clientconfig": "JAAS section yes",
	} {
		if _, err := load("zookeeper."+key, "yes"); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s=yes: LoadSecurity() = %v; want an error with %q", key, err, want)
		}
	}
}

func TestLoadSecurity_HostNames(t *testing.T) {
	ca := certtest.NewCA(t)
	type values = map[string]string
	for _, c := range []struct {
		name                 string
		properties, settings values
		accepted             bool
	}{
		{"other.test", nil, values{}, false},
		{"other.test", nil, values{identificationKey: "HTTPS"}, false},
		{"other.test", nil, values{identificationKey: ""}, true},
		{"other.test", values{identificationKey: ""}, values{}, false},
		{"other.test", values{"zookeeper.ssl.hostnameVerification": "false"}, values{}, true},
		{"other.test", values{"zookeeper.ssl.hostnameVerification": "false"}, values{identificationKey: "HTTPS"}, false},
		{"*.*.test", nil, values{}, true},
		{"*.*.test", values{"zookeeper.fips-mode": "false"}, values{}, false},
		{"zk-*.a.test", values{"zookeeper.fips-mode": "false"}, values{}, true},
	} {
		c.settings["zookeeper.ssl.client.enable"], c.settings["zookeeper.ssl.truststore.location"] = "true", ca.TrustStore().Path
		s, err := LoadSecurity(c.properties, c.settings, nil)
		pairs, issueErr := ca.Issue("zk", c.name).KeyPairs()
		if err != nil || issueErr != nil {
			t.Fatal(err, issueErr)
		}
		err = s.TLS("zk-1.a.test").VerifyConnection(tls.ConnectionState{PeerCertificates: []*x509.Certificate{pairs[0].Leaf}})
		if (err == nil) != c.accepted {
			t.Errorf("%+v: VerifyConnection() = %v; want success: %t", c, err, c.accepted)
		}
	}
}

// Up to 0.5.0, the client file of kalda init left SASL to the JAAS file.
func TestLoadToolSecurity_SASLWithTheFileOfInit(t *testing.T) {
	ca, dir := certtest.NewCA(t), t.TempDir()
	login, file := filepath.Join(dir, "jaas.conf"), filepath.Join(dir, "admin.properties")
	const section = `Client { org.apache.zookeeper.server.auth.DigestLoginModule required username="a" password="b"; };`
	ofInit := setup.ZooKeeperClient(ca.Issue("admin").Path, ca.TrustStore().Path).String()
	withLogin := "-Djava.security.auth.login.config=" + login
	for _, c := range []struct {
		flags, settings string
		want            bool
	}{
		{"", ofInit, false},
		{withLogin, ofInit, true},
		{withLogin + " -Dzookeeper.sasl.client=false", ofInit, false},
		{withLogin, "zookeeper.sasl.client=false", false},
	} {
		err := errors.Join(os.WriteFile(login, []byte(section), 0o600), os.WriteFile(file, []byte(c.settings), 0o600))
		s, errLoad := LoadToolSecurity(c.flags, file)
		if err := errors.Join(err, errLoad); err != nil || (s.SASL != nil) != c.want {
			t.Errorf("LoadToolSecurity(%q): SASL is %v, %v; want %v with\n%s", c.flags, s.SASL != nil, err, c.want, c.settings)
		}
	}
}

// The file of kalda init has an empty principal, which only keeps Java's client from looking up a name.
func TestMergeSettings_AnEmptyPrincipalOverridesNothing(t *testing.T) {
	system := map[string]string{principalKey: "zk/system"}
	for inFile, want := range map[string]string{"": "zk/system", "zk/file": "zk/file"} {
		if got := mergeSettings(system, map[string]string{principalKey: inFile})[principalKey]; got != want {
			t.Errorf("with %q in the file, the principal is %q; want %q", inFile, got, want)
		}
	}
}
