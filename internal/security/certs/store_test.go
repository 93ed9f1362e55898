package certs_test

import (
	"bytes"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"

	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/internal/security/tlsinfo"
)

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func write(t testing.TB, data []byte) string {
	path := filepath.Join(t.TempDir(), "store")
	check(os.WriteFile(path, data, 0o600))
	return path
}

// expect checks an error's text; "<nil>" stands for success. Every password here starts with "hunter".
func expect(t *testing.T, err error, want string) {
	t.Helper()
	if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "hunter") {
		t.Errorf("got %s, want %s", got, want)
	}
}

// encodings returns one key with a chain of two certificates in each format.
func encodings(t testing.TB) (pem, jks, p12 []byte) {
	ca := certtest.NewCA(t).Intermediate()
	store := ca.Issue("me")
	pair := must(store.KeyPairs())[0]
	ks, out := keystore.New(), &bytes.Buffer{}
	check(ks.SetPrivateKeyEntry("me", keystore.PrivateKeyEntry{
		PrivateKey:       must(x509.MarshalPKCS8PrivateKey(pair.PrivateKey)),
		CertificateChain: []keystore.Certificate{{Type: "X.509", Content: pair.Leaf.Raw}, {Type: "X.509", Content: ca.Certificate.Raw}},
	}, []byte("hunter\xe9")))
	check(ks.Store(out, []byte("hunter2")))
	return must(os.ReadFile(store.Path)), out.Bytes(),
		must(pkcs12.Modern2023.Encode(pair.PrivateKey, pair.Leaf, []*x509.Certificate{ca.Certificate}, "hunter2"))
}

func TestKeyStores(t *testing.T) {
	pem, jks, p12 := encodings(t)
	key, chain, _ := strings.Cut(strings.ReplaceAll(string(pem), "\n", " "), "----- -----")
	key, chain = key+"-----", "-----"+chain
	foreign := string(must(os.ReadFile(certtest.NewCA(t).TrustStore().Path)))
	for store, want := range map[certs.Store]string{
		{Key: key, Certificates: foreign + chain}:                                          "<nil>",
		{Path: write(t, jks), Type: "PKCS12", Password: "hunter2", KeyPassword: "hunteré"}: "<nil>",
		{Path: write(t, p12), Type: "jks", PasswordPath: write(t, []byte("hunter2\r\n"))}:  "<nil>",
		{Path: write(t, jks), Password: "hunter2"}:                                         "key password is wrong",
		{Path: write(t, jks), Password: "hunter3"}:                                         "store password is wrong",
		{Path: write(t, p12), Password: "hunter3"}:                                         "store password is wrong",
		{Path: write(t, p12)}:                                                              "needs a store password",
		{Path: write(t, p12), Type: "BCFKS"}:                                               "BCFKS is not supported",
		{Path: write(t, jks[:200])}:                                                        "truncated",
		{Path: write(t, p12[:200])}:                                                        "truncated",
		{Path: write(t, pem[:len(pem)-40])}:                                                "block 3 has no END",
		{Path: write(t, nil)}:                                                              "empty",
		{Key: "hunter2"}:                                                                   "not JKS, PKCS12 or PEM",
		{Key: key, Certificates: foreign}:                                                  "no certificate matches",
		{Certificates: chain}:                                                              "no private key",
	} {
		pairs, err := store.KeyPairs()
		if expect(t, err, want); err == nil && (len(pairs[0].Certificate) != 2 || tlsinfo.SubjectName(pairs[0].Leaf) != "CN=me") {
			t.Errorf("%v: wrong chain", store)
		}
	}
	// As a trust store, a key store vouches for its own certificate but not for the issuer.
	for _, store := range []certs.Store{{Path: write(t, jks)}, {Path: write(t, p12), Password: "hunter2"}} {
		if all := must(store.Trusted()); len(all) != 1 || all[0].IsCA {
			t.Errorf("%v trusts %d certificates", store, len(all))
		}
	}
}

func TestKeysEncryptedByOpenSSL(t *testing.T) {
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("openssl is not installed")
	}
	plain := certtest.NewCA(t).Issue("me").Path
	for command, want := range map[string]string{
		"pkcs8 -topk8 -v2 aes256": "<nil>", "pkcs8 -topk8 -v1 PBE-SHA1-3DES": "<nil>", "ec -aes128": "<nil>",
		"pkcs8 -topk8 -v2 des3": "convert the key",
	} {
		args := append(strings.Fields(command), "-in", plain, "-passout", "pass:hunter2")
		path := write(t, must(exec.Command("openssl", args...).Output()))
		_, err := certs.LoadPrivateKey(path, "hunter2")
		if expect(t, err, want); err == nil {
			_, err = certs.LoadPrivateKey(path, "hunter3")
			expect(t, err, "key password is wrong")
		}
	}
}

func FuzzStore(f *testing.F) {
	pem, jks, _ := encodings(f)
	f.Add(pem)
	f.Add(jks)
	path := write(f, nil)
	f.Fuzz(func(t *testing.T, data []byte) {
		check(os.WriteFile(path, data, 0o600))
		if pairs, err := (certs.Store{Path: path, KeyPassword: "hunteré"}).KeyPairs(); err == nil && pairs[0].Leaf == nil {
			t.Error("a key without a certificate")
		}
	})
}

func TestSubjectName(t *testing.T) {
	attr := func(value string, oid ...int) pkix.AttributeTypeAndValue {
		return pkix.AttributeTypeAndValue{Type: oid, Value: value}
	}
	subject := must(asn1.Marshal(pkix.RDNSequence{
		{attr(" a,b=é ", 2, 5, 4, 3)},
		{attr("x", 2, 5, 4, 10), attr("y", 2, 5, 4, 11)},
		{attr("7", 2, 5, 4, 5)},
		{attr("org", 0, 9, 2342, 19200300, 100, 1, 25)},
	}))
	const want = `DC=org,2.5.4.5=#130137,O=x+OU=y,CN=\ a\,b\=é\ `
	if got := tlsinfo.SubjectName(&x509.Certificate{RawSubject: subject}); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
