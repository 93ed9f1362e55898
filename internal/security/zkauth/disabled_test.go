package zkauth

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kalda/kalda/internal/security/jaas"
	"github.com/kalda/kalda/internal/security/jvmsecurity"
)

func TestADisabledMechanismIsNotServed(t *testing.T) {
	section := []jaas.Module{{Class: "org.apache.zookeeper.server.auth.DigestLoginModule"}}
	path := filepath.Join(t.TempDir(), "java.security")
	for list, served := range map[string]bool{"CRAM-MD5, DIGEST-MD5": false, "PLAIN": true, "": true} {
		if err := os.WriteFile(path, []byte("jdk.sasl.disabledMechanisms="+list), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := NewServer(section, map[string]string{jvmsecurity.FileProperty: path}); (err == nil) != served {
			t.Errorf("NewServer() with %q disabled = %v; want success: %v", list, err, served)
		}
	}
}
