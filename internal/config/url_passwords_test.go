package config

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/config/setting"
)

func TestURLPasswords_AreUsedButNotShown(t *testing.T) {
	const url = "https://id:a/hunter2@host/p"
	keys := []string{
		"kalda.remote.storage.url", "kalda.remote.storage.s3.endpoint", "sasl.oauthbearer.jwks.endpoint.url",
		"listener.name.plaintext.sasl.oauthbearer.token.endpoint.url",
	}
	for _, key := range keys {
		s, warnings, err := BuiltIn(t.TempDir(), []string{key + "=" + url})
		if err != nil {
			t.Fatal(err)
		}
		e := s.DescribeBroker(Dynamic{}, key)[0]
		shown, _ := json.Marshal([]any{e.Synonyms, warnings})
		if *e.Value != "https://[hidden]@host/p" || strings.Contains(string(shown), "hunter2") {
			t.Errorf("%s is shown as %s, %s", key, *e.Value, shown)
		}
		if used := setting.SASLOAuthBearerJWKSEndpointURL; key == used.Name() && s.String(used) != url {
			t.Errorf("%s is used as %s", key, s.String(used))
		}
	}
	for _, text := range []string{aivenOnS3 + "kalda.remote.storage.url=" + url, "num.io.threads=" + url} {
		if _, _, err := Parse("f", tieredNode+text, nil); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("Parse(%q) = %v; want an error without the password", text, err)
		}
	}
}

func TestURLPasswords_AMaskedValueIsNotStored(t *testing.T) {
	s, _, err := BuiltIn(t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	stored, shown := map[string]string{"my.url": "http://a:b@h"}, map[string]string{"my.url": "http://[hidden]@h"}
	if s.Validate(ResourceBroker, "1", stored, shown) == nil || s.Validate(ResourceBroker, "1", nil, stored) != nil {
		t.Error("exactly the masked value must be refused")
	}
}
