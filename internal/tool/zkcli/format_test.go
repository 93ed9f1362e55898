package zkcli

import (
	"fmt"
	"io"
	"testing"
)

func TestACLWithCertificateSubject(t *testing.T) {
	for text, want := range map[string]string{
		"x509:CN=a,OU=b,O=c:rw,world:anyone:r": "[{3 {x509 CN=a,OU=b,O=c}} {1 {world anyone}}]",
		"x509:CN=a:r,x509:CN=b,O=c:w":          "[{1 {x509 CN=a}} {2 {x509 CN=b,O=c}}]",
		"x509:CN=a,world:anyone:r":             "[{1 {world anyone}}]",
	} {
		if got := fmt.Sprint(parseACL(io.Discard, text)); got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}
