package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestKeyMaterialOnItsOwnLineIsNotShown(t *testing.T) {
	const line = "MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQgAAAAAAAA/AAAA+AA"
	s, warnings, err := parse("f", embeddedFile+"ssl.keystore.key=-----BEGIN\n"+line+"\n", nil)
	if err != nil {
		t.Fatal(err)
	}
	if shown := fmt.Sprint(warnings, s.Keys()); strings.Contains(shown, line) || !strings.Contains(shown, "backslash") {
		t.Error(shown)
	}
}

func TestReadOnlySecurityKeysAreRefusedUnderAListener(t *testing.T) {
	s, _, err := Embedded("data", nil)
	if err != nil {
		t.Fatal(err)
	}
	after := map[string]string{"listener.name.x.plain.sasl.server.callback.handler.class": "com.example.Ldap"}
	if refusal := s.Validate(ResourceBroker, "1", nil, after); refusal == nil {
		t.Error("a setting that would have no effect was accepted")
	}
}
