package tool

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// startNodeWithFewRights returns the options of a super user, and of a user who may describe the cluster, the
// topic t and the group mine, but not the group other.
func startNodeWithFewRights(t *testing.T) (address, asRoot, asUser string) {
	const login = "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required "
	n := startNode(t, "127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", slices.Concat(withAuthorizer, []string{
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN", "listener.name.sasl_plaintext.plain." + login + "user_a=pw;",
	})...)
	file := filepath.Join(t.TempDir(), "client.properties")
	text := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n" + login + "username=a password=pw;"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	address = n.Addr("PLAINTEXT").String()
	asRoot = " -b " + address
	for _, line := range []string{
		"acls --add --allow-principal User:a --operation Describe --cluster --topic t --group mine",
		"produce t 1",
		"consumer-groups --reset-offsets --group mine --group other --topic t --to-earliest --execute --strict",
	} {
		expectOutput(t, line+asRoot, "", "exit 0$")
	}
	return address, asRoot, fmt.Sprint(" --command-config ", file, " -b ", n.Addr("SASL_PLAINTEXT"))
}

func TestLag_LeavesOutDeniedGroups(t *testing.T) {
	_, _, asUser := startNodeWithFewRights(t)
	expectOutput(t, "lag"+asUser, "", `^GROUP[^\n]*\nmine +t +1 [^\n]*\nexit 0$`)
	expectOutput(t, "lag mine other"+asUser, "", `mine +t +1 .*"other" was not found, or you may not[^\n]*\nexit 1$`)
}
