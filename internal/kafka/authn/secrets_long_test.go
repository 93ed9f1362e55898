//go:build long

package authn_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/config/schema"
)

func TestNoSecretIsShownUnderAnyKey(t *testing.T) {
	t.Chdir(t.TempDir())
	// A bare password cannot be told from a name or a number, but it is expected beside these keys.
	besidePasswords := regexp.MustCompile(`(?i)store\.(location|type|passwordPath)$`)
	for _, r := range readers(t) {
		if messages, _ := r.load(t, ""); strings.Trim(messages, "[] ") != "<nil>" || len(r.keys) < 50 {
			t.Fatalf("%s has %d keys, and its valid file gives: %s", r.name, len(r.keys), messages)
		}
		for i, k := range r.keys {
			// Every key gets a private key and, to keep the test quick, one of the other forms.
			for _, value := range []string{secretsByForm[0], secretsByForm[1+i%(len(secretsByForm)-1)]} {
				messages, pages := r.load(t, k.Name+"="+value)
				expectHidden(t, r.name+": "+k.Name+"="+value, messages, pages)
			}
			if k.Type == schema.Password {
				messages, pages := r.load(t, k.Name+"="+marker)
				expectHidden(t, r.name+": "+k.Name, messages, pages)
			} else if besidePasswords.MatchString(k.Name) {
				messages, _ := r.load(t, k.Name+"="+marker)
				expectHidden(t, r.name+": "+k.Name, messages)
			}
		}
	}
}
