//go:build processes

package security

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/security/kerberos/kdctest"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
	"github.com/kalda/kalda/test/zookeeper"
)

// securedServer is a standalone server that admits only sasl and x509 clients.
type securedServer struct {
	*zookeeper.Server
	kdc                           *kdctest.KDC
	stores, mechanism, secureAddr string
}

// TestZooKeeper_Clients expects the same outcomes from Kalda's server and from Apache's.
func TestZooKeeper_Clients(t *testing.T) {
	stores, kdc := keytoolStores(t), kdctest.Start(t)
	kinds := []string{launch.Kalda, launch.Apache}
	if testing.Short() {
		kinds = kinds[:1]
	}
	for _, k := range kinds {
		for _, mechanism := range []string{"DIGEST-MD5", "GSSAPI"} {
			t.Run(k+"_"+mechanism, func(t *testing.T) {
				server := zookeeper.NewStandalone(t, k)[0]
				port := server.Env.Port()
				s := securedServer{server, kdc, stores, mechanism, fmt.Sprint("127.0.0.1:", port)}
				s.Flags = loginFlags(t, kdc, mechanism)
				settings := []string{
					fmt.Sprint("secureClientPort=", port), "secureClientPortAddress=127.0.0.1", "ssl.enabledProtocols=TLSv1.2,TLSv1.3",
					"serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory",
					storeSettings("ssl.keyStore", stores+"server.jks"), storeSettings("ssl.trustStore", stores+"trust.jks"),
					"authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
					"enforce.auth.enabled=true", "enforce.auth.schemes=sasl,x509", "kerberos.removeRealmFromPrincipal=true",
				}
				s.ConfigureMember(nil, settings...)
				s.Boot()
				s.awaitStatus(t, writeLines(t, append(settings, "dataDir="+s.Dir)...))
				s.checkJavaClientAndShell(t)
				if k == launch.Kalda {
					s.checkKazoo(t)
					if strings.Contains(s.Log()+s.Ask("conf")+s.Ask("envi"), password) {
						t.Error("the server reveals a password")
					}
				}
			})
		}
	}
}

func (s securedServer) clientTLS() string {
	return "zookeeper.client.secure=true\nzookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty\n" +
		storeSettings("zookeeper.ssl.trustStore", s.stores+"trust.jks")
}

func (s securedServer) mutualTLS() string {
	return s.clientTLS() + storeSettings("zookeeper.ssl.keyStore", s.stores+"client.p12")
}

// awaitStatus runs zkServer status on the secure port, with the server's own stores and with a client's.
func (s securedServer) awaitStatus(t *testing.T, config string) {
	for _, flags := range []string{"", "-D" + strings.Join(strings.Fields(s.mutualTLS()), " -D")} {
		suite.Eventually(t, func() error {
			out, err := output(t, []string{"CLIENT_JVMFLAGS=" + flags}, s.Env.Kalda, "zkServer", "status", config)
			if err == nil && !strings.HasSuffix(out, "Client SSL: true.\nMode: standalone\n") {
				t.Fatal(out)
			}
			return err
		})
	}
}

func (s securedServer) checkJavaClientAndShell(t *testing.T) {
	const noSASL = "zookeeper.sasl.client=false\n"
	const subject = `OU=a\,b\=c,CN=client,1.2.840.113549.1.9.1=#1603614062,DC=org`
	want := map[string]string{}
	for _, c := range []struct{ addr, settings, java, shell string }{
		{s.Address(), "", "sasl:ann", "sasl: ann\n"},
		{s.secureAddr, s.mutualTLS(), "sasl:ann x509:" + subject, "sasl: ann\n"},
		{s.secureAddr, s.mutualTLS() + noSASL + "zookeeper.ssl.enabledProtocols=TLSv1.2", "x509:" + subject, subject},
		{s.Address(), noSASL, "refused SESSIONCLOSEDREQUIRESASLAUTH", "failed to authenticate"},
		{s.Address(), "zookeeper.sasl.clientconfig=Wrong", "refused AUTHFAILED", "SASL authentication failed"},
		{s.secureAddr, s.clientTLS(), "refused CONNECTIONLOSS", "TLS"},
		{s.secureAddr, "", "refused CONNECTIONLOSS", "TLS"},
		{s.Address(), s.mutualTLS(), "refused CONNECTIONLOSS", "TLS"},
	} {
		file := writeLines(t, "connect="+c.addr, c.settings)
		want[file] = c.java
		out, err := output(t, []string{"CLIENT_JVMFLAGS=" + s.Flags},
			s.Env.Kalda, "zkCli", "-server", c.addr, "-client-configuration", file, "whoami")
		if !strings.Contains(out, c.shell) || (err != nil) != strings.HasPrefix(c.java, "refused") {
			t.Errorf("zkCli with %q: want %q, got %s", c.settings, c.shell, out)
		}
	}
	out, err := output(t, []string{"LIBS=" + zookeeper.Ensemble{s.Server}.Jars("zookeeper"), "HEAP=" + s.JVM + " " + s.Flags},
		append([]string{s.Env.ApacheScript(), "run", "../clients/java/SecureZooClient.java"}, slices.Sorted(maps.Keys(want))...)...)
	suite.Must(t, err)
	for file, outcome := range want {
		if got := zookeeper.Field(out, file); got != outcome {
			t.Errorf("the Java client with %s got %q, want %q", file, got, outcome)
		}
	}
}

// checkKazoo runs the whole kazoo suite with SASL, and once with TLS. It uses the system's Python packages,
// because the Kerberos binding would otherwise have to be compiled.
func (s securedServer) checkKazoo(t *testing.T) {
	type options = map[string]any
	runs := map[string]options{s.Address(): {"sasl_options": options{"mechanism": "GSSAPI", "service": "zookeeper"}}}
	if s.mechanism != "GSSAPI" {
		runs[s.Address()] = options{"sasl_options": options{"mechanism": s.mechanism, "username": "ann", "password": password}}
		runs[s.secureAddr] = options{
			"use_ssl": true, "ca": s.stores + "server.jks.crt",
			"certfile": s.stores + "client.p12.crt", "keyfile": s.stores + "client.p12.key",
		}
	}
	for addr, o := range runs {
		text, err := json.Marshal(o)
		suite.Must(t, err)
		out, err := output(t, []string{
			"ZOOKEEPER=" + strings.Replace(addr, "127.0.0.1", "localhost", 1), "KAZOO_OPTIONS=" + string(text),
			"BOOTSTRAP=", "KRB5_CONFIG=" + s.kdc.Config, "KRB5CCNAME=" + s.kdc.TicketCache("ann"),
		}, "/usr/bin/python3", "-B", "-W", "ignore", "../clients/python/kazoo_suite.py")
		suite.Must(t, err)
		t.Log("kazoo:", out[strings.LastIndex(strings.TrimSpace(out), "\n")+1:])
	}
}
