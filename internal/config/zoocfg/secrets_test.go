package zoocfg

import (
	"fmt"
	"strings"
	"testing"
)

func TestMisplacedSecretsAreNotShown(t *testing.T) {
	for _, c := range []struct{ text, flags, want string }{
		{"ssl.keyStore.passwordhunter2", "", "Did you mean ssl.keyStore.password="},
		{"DigestAuthenticationProvider.superDigest-hunter2:x=", "", "zoo.cfg:3: unknown key, not shown"},
		{"ssl.keyStore.password=\nhunter2\nhunter2", "", "zoo.cfg:5:"},
		{"#ssl.keyStore.password.hunter2", "-Dzookeeper.ssl.keyStore.password:hunter2=", "a -D flag"},
	} {
		text := "dataDir=data\nclientPort=2181\n" + c.text
		z, warnings, err := parse("zoo.cfg", text, c.flags)
		if err != nil {
			t.Fatal(err)
		}
		shown := fmt.Sprint(warnings, z.values, Redact([]byte(text)))
		if strings.Contains(shown, "hunter") || !strings.Contains(shown, c.want) {
			t.Errorf("got %s, want %q", shown, c.want)
		}
	}
}

func TestRedactHidesEverySpellingOfASecretKey(t *testing.T) {
	for key := range strings.FieldsSeq(`ssl.keyStore.password ssl.keyStore.passwrod ssl.keyStore.paswd
		ssl.keyStore.passwordPath ssl.keyStore.passphrase ssl.keystore.key sasl.jaas.config token.master.key`) {
		for _, line := range []string{key, "#" + key} {
			if got := Redact([]byte(line + "=hunter2\ntickTime=5\n")); strings.Contains(got, "hunter") ||
				!strings.HasSuffix(got, "[hidden]\ntickTime=5\n") {
				t.Errorf("%s: got %q", line, got)
			}
		}
	}
}

func TestRedact_HidesPasswordsInURLs(t *testing.T) {
	const file = "# was http://me:hunter2@h\nadmin.commandURL=http\\://me:a/hunter2@h\n"
	if shown := Redact([]byte(file)); strings.Contains(shown, "hunter2") {
		t.Error(shown)
	}
}
