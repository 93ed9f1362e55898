package tool

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/tool/cli"
)

var withAuthorizer = []string{
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
}

// expectOutput runs a command line and returns the submatches of want in its output, which ends with the exit
// code.
func expectOutput(t *testing.T, line, input, want string) []string {
	t.Helper()
	var out bytes.Buffer
	env := &cli.Env{In: strings.NewReader(input), Out: &out, Err: &out, Getenv: os.Getenv}
	fmt.Fprint(&out, "exit ", Dispatch(env, strings.Fields("kalda "+line)))
	match := regexp.MustCompile("(?s)" + want).FindStringSubmatch(out.String())
	if match == nil {
		t.Fatalf("%s: no match for %s in\n%s", line, want, &out)
	}
	return match
}

func TestACLs_RemovalAsksFirst(t *testing.T) {
	n := startNode(t, "127.0.0.1:0", withAuthorizer...)
	acls := "acls --bootstrap-controller " + n.Addr("CONTROLLER").String()
	expectOutput(t, acls+" --add --allow-principal User:a --group g --operation Write", "", "only supports.*exit 1")
	expectOutput(t, acls+" --add --allow-principal User:a --topic gone --topic kept", "", "exit 0")
	expectOutput(t, acls+" --remove --topic kept", "", "use --force.*exit 1")
	expectOutput(t, acls+" --remove --topic gone --topic kept", "Y\nn\n", "delete all ACLs.*exit 0")
	expectOutput(t, acls+" --list", "", `^Current[^\n]*name=kept[^\n]*\n[^\n]*\n\nexit 0`)
}

func TestDelegationTokens_FromCreationToExpiry(t *testing.T) {
	const module = "sasl.jaas.config=org.apache.kafka.common.security."
	n := startNode(t, "127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", slices.Concat(withAuthorizer, []string{
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
		"delegation.token.secret.key=s3cret", "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256",
		"listener.name.sasl_plaintext.plain." + module + "plain.PlainLoginModule required user_a=pw;",
		"listener.name.sasl_plaintext.scram-sha-256." + module + "scram.ScramLoginModule required;",
	})...)
	login := func(mechanism, jaas string) string {
		file := filepath.Join(t.TempDir(), "client.properties")
		text := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=" + mechanism + "\n" + module + jaas
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(" --command-config ", file, " --bootstrap-server ", n.Addr("SASL_PLAINTEXT"))
	}
	tokens := "delegation-tokens" + login("PLAIN", "plain.PlainLoginModule required username=a password=pw;")
	token := expectOutput(t, tokens+" --create --max-life-time-period -1 --renewer-principal User:r", "",
		`\n(\S{22}) (\S{88}) User:a +User:a +\[User:r\]`)
	expectOutput(t, tokens+" --describe", "", "tokens : 1.*"+token[1])
	expectJSON(t, tokens+" --describe", `"id":"`+token[1])
	expectOutput(t, tokens+" --renew --renew-time-period -1 --hmac "+token[2], "", "Completed renew.*exit 0")

	// The token has its owner's rights, except to use the token APIs.
	withToken := login("SCRAM-SHA-256",
		fmt.Sprintf("scram.ScramLoginModule required username=%q password=%q tokenauth=true;", token[1], token[2]))
	expectOutput(t, "acls --list"+withToken, "", "ClusterAuthorizationException.*exit 1")
	expectOutput(t, fmt.Sprint("acls --add --cluster --allow-principal User:a --bootstrap-server ", n.Addr("PLAINTEXT")),
		"", "exit 0")
	expectOutput(t, "acls --list"+withToken, "", "User:a.*exit 0")
	expectOutput(t, "delegation-tokens --create --max-life-time-period -1"+withToken, "", "not allowed.*exit 1")

	expectOutput(t, tokens+" --expire --expiry-time-period -1 --hmac "+token[2], "", "Completed expire.*exit 0")
	expectOutput(t, tokens+" --describe", "", "tokens : 0")
	expectOutput(t, "acls --list"+withToken, "", "Authentication.*exit 1")
}
