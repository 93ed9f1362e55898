package authn

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/pavlo-v-chernykh/keystore-go/v4"

	"github.com/kalda/kalda/internal/security/certs/certtest"
)

func TestAWrongPasswordNamesItsKey(t *testing.T) {
	ca, store, path := certtest.NewCA(t), keystore.New(), filepath.Join(t.TempDir(), "store.jks")
	var file bytes.Buffer
	err := store.SetPrivateKeyEntry("k", keystore.PrivateKeyEntry{
		PrivateKey:       []byte("never decrypted"),
		CertificateChain: []keystore.Certificate{{Type: "X509", Content: ca.Certificate.Raw}},
	}, []byte("for the key"))
	err = errors.Join(err, store.Store(&file, []byte("for the store")))
	if err := errors.Join(err, os.WriteFile(path, file.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	f, keys := newFixture(t), "ssl.keystore.location="+path
	f.contains(f.load("SSL", keys, "ssl.keystore.password=wrong"), "ssl.keystore.password: ")
	f.contains(f.load("SSL", keys, "ssl.keystore.password=for the store"), "ssl.key.password: ")
	f.contains(f.load("SSL", keyStore(ca.Issue("a")), "ssl.truststore.location="+path, "ssl.truststore.password=wrong"),
		"ssl.truststore.password: ")
}
