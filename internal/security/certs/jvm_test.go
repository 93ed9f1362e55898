package certs_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/security/certs"
)

func TestChecksThatOnlyJavaMakesAreRefused(t *testing.T) {
	file := func(text string) string {
		path := filepath.Join(t.TempDir(), "java.security")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	for _, c := range []struct{ name, value, want string }{
		{"com.sun.net.ssl.checkRevocation", "TRUE", "-Dcom.sun.net.ssl.checkRevocation"},
		{"com.sun.net.ssl.checkRevocation", "false", "<nil>"},
		{"jdk.tls.allowLegacyMasterSecret", "false", "not supported"},
		{"sun.security.ssl.allowLegacyHelloMessages", "true", "<nil>"},
		{"java.security.properties", file("include=other"), "include is not supported"},
		{"com.sun.security.enableCRLDP", "true", "enableCRLDP"},
		{"java.security.properties", "=file:" + file("\ufeffocsp.enable = true \r\n"), "ocsp.enable"},
		{"java.security.properties", file("jdk.tls.disabledAlgorithms=TLSv1.2"), "jdk.tls.disabledAlgorithms"},
		{"java.security.properties", file("networkaddress.cache.ttl=5"), "<nil>"},
		{"java.security.properties", "missing", "-Djava.security.properties=missing"},
	} {
		got := fmt.Sprint(certs.CheckSystemProperties(map[string]string{c.name: c.value}))
		if !strings.Contains(got, c.want) {
			t.Errorf("%s=%s: got %s, want %s", c.name, c.value, got, c.want)
		}
	}
}
