//go:build long

package tool

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/internal/transport/porttest"
)

func TestToolsConnectSecurelyOrReportTheCause(t *testing.T) {
	const module = "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=a "
	ca, addr := certtest.NewCA(t), porttest.Addr(t)
	startNode(t, addr, "listener.security.protocol.map=PLAINTEXT:SASL_SSL,CONTROLLER:PLAINTEXT",
		"ssl.keystore.location="+ca.Issue("node", "127.0.0.1").Path, "connection.failed.authentication.delay.ms=0",
		"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN",
		"listener.name.plaintext.plain."+module+"password=right user_a=right;")
	good := "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n" + module + "password=right;\n" +
		"ssl.truststore.location=" + filepath.ToSlash(ca.TrustStore().Path) + "\n"
	file := filepath.Join(t.TempDir(), "client.properties")
	for _, c := range []struct{ change, want string }{
		{"", ""},
		{module + "password=wrong;", "Invalid username or password"},
		{"security.protocol=SSL", "requires SASL"},
		{"security.protocol=PLAINTEXT", "requires TLS"},
		{"ssl.truststore.location=", "trust store"},
	} {
		if err := os.WriteFile(file, []byte(good+c.change), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, command := range []string{
			"topics --create --topic t", "console-producer --sync --topic t", "replica-verification --once",
			"console-consumer --topic t --from-beginning --max-messages 1", "doctor",
		} {
			if c.want == "requires TLS" && strings.Contains(command, "consumer") {
				continue // Like Apache's, a consumer without security keeps trying.
			}
			args := append(strings.Fields("kalda "+command), "--bootstrap-server", addr, "--command-config", file)
			out, errs, code := runKalda(t, "record\n", args...)
			succeeded := code == 0 || command == "doctor" && code == 1 // It may warn of this machine.
			if succeeded != (c.want == "") || !strings.Contains(out+errs, c.want) {
				t.Errorf("%s with %q: exit code %d, want %q in:\n%s%s", command, c.change, code, c.want, out, errs)
			}
		}
	}
}
