//go:build processes

package security

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/security/kerberos/kdctest"
	"github.com/kalda/kalda/internal/security/zkauth"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

const password = "hunter2-secret"

func output(t *testing.T, env []string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), launch.WaitLimit)
	defer cancel()
	return (&launch.Env{Ctx: ctx}).Output("", env, args...)
}

func writeLines(t *testing.T, lines ...string) string {
	path := t.TempDir() + "/file"
	suite.Must(t, os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600))
	return path
}

// keytoolStores returns a folder with server.jks, client.p12 and trust.jks, and PEM copies for kazoo.
// trust.jks is really PKCS12, as keytool writes it by default.
func keytoolStores(t *testing.T) string {
	dir := t.TempDir() + "/"
	keytool := func(args string) {
		_, err := output(t, nil, strings.Fields("keytool -J-XX:TieredStopAtLevel=1 -noprompt -storepass "+password+" "+args)...)
		suite.Must(t, err)
	}
	for name, args := range map[string]string{
		"server.jks": "-storetype JKS -keyalg RSA -dname CN=localhost -ext san=dns:localhost,ip:127.0.0.1 -keypass " + password,
		"client.p12": `-keyalg EC -dname OU=a\,b\=c,CN=client,EMAILADDRESS=a@b,DC=org`,
	} {
		keytool("-genkeypair -keystore " + dir + name + " " + args)
		pairs, err := certs.Store{Path: dir + name, Password: password}.KeyPairs()
		suite.Must(t, err)
		key, err := x509.MarshalPKCS8PrivateKey(pairs[0].PrivateKey)
		suite.Must(t, err, os.WriteFile(dir+name+".key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600),
			os.WriteFile(dir+name+".crt", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pairs[0].Leaf.Raw}), 0o600))
		keytool("-importcert -keystore " + dir + "trust.jks -alias " + name + " -file " + dir + name + ".crt")
	}
	return dir
}

// storeSettings returns the lines for a store such as "ssl.keyStore".
func storeSettings(key, path string) string {
	return fmt.Sprintf("%s.location=%s\n%[1]s.password=%[3]s\n", key, path, password)
}

// loginFlags writes a JAAS file for a mechanism. Its section Wrong has a wrong password or mechanism.
func loginFlags(t *testing.T, kdc *kdctest.KDC, mechanism string) string {
	digest := func(own string) string {
		return fmt.Sprintf("%s required user_ann=%q username=ann password=%q;", zkauth.DigestLoginModule, password, own)
	}
	server, client := digest(password), digest(password)
	if mechanism == "GSSAPI" {
		server, client = kdc.ModuleText("zookeeper/localhost"), kdc.ModuleText("ann")
	}
	file := writeLines(t, "Server {", server, "}; QuorumServer {", server, "}; QuorumLearner {", server,
		"}; Client {", client, "}; Wrong {", digest("wrong"), "};")
	// In its default FIPS mode, Apache ZooKeeper has neither DIGEST-MD5 nor the quorum's host name verification.
	return "-Dzookeeper.fips-mode=false -Djava.security.auth.login.config=" + file + " -Djava.security.krb5.conf=" + kdc.Config
}
