package web_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/query/zkquery"
	"github.com/kalda/kalda/internal/transport"
)

func TestHealth_ZooKeeperWordsObeyTheWhitelist(t *testing.T) {
	t.Parallel()
	jaas := filepath.Join(t.TempDir(), "jaas.conf")
	check(t, os.WriteFile(jaas, []byte(`Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_a="a"; };`), 0o600))
	for _, tc := range []struct{ flags, setting, allowed string }{
		{"", "", "hlth"},
		{"", "4lw.commands.whitelist=ruok", ""},
		{"", "4lw.commands.whitelist=mntr,stck", "stck"},
		{"", "4lw.commands.whitelist=mntr,conf", "hlth paths"},
		{"", "4lw.commands.whitelist=hlth", "hlth paths"},
		{"-Djava.security.auth.login.config=" + jaas, "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider", ""},
	} {
		server, _ := startZooKeeper(t, tc.flags, tc.setting)
		for word, content := range map[string]string{"hlth": `"Disks"`, "stck": "goroutine profile"} {
			answer, err := zkquery.Word(t.Context(), transport.OS(), server.Addr().String(), word, 1<<10)
			if err != nil || strings.Contains(answer, content) != strings.Contains(tc.allowed, word) {
				t.Errorf("%s with %q: %q, %v", word, tc.setting, answer, err)
			}
			if word == "hlth" && strings.Contains(answer, server.Config().DataDir) != strings.Contains(tc.allowed, "paths") {
				t.Errorf("the paths with %q: %q", tc.setting, answer)
			}
		}
	}
}
