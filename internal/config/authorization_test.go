package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestAuthorizerSettings(t *testing.T) {
	const standard = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	for setting, want := range map[string]string{
		"authorizer.class.name=com.example.Authorizer":                  "com.example.Authorizer",
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer": "in KRaft mode is",
		"super.users=User:a;root":                                       "but got root",
	} {
		if _, _, err := BuiltIn(t.TempDir(), []string{standard, setting}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("BuiltIn(%q) = %v; want an error with %q", setting, err, want)
		}
	}
	s, _, err := BuiltIn(t.TempDir(), []string{standard, "super.users=User:CN=a,O=b ; Group:x:y;"})
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(s.SuperUsers()); got != "[User:CN=a,O=b Group:x:y]" || !s.StartsEarly("CONTROLLER") {
		t.Error(got)
	}
}
