//go:build processes

package security

import (
	"bufio"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/kafka/authn"
	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// storeHost is the name by which Stores.java knows every server. It is never looked up.
const storeHost = "kafka-1.kalda.test"

// storeFixture makes stores in the current folder, and has one JVM with Apache's SslFactory and keytool.
type storeFixture struct {
	t       *testing.T
	e       *suite.Env
	java    io.Writer
	answers *bufio.Scanner
	issued  map[string]*identity
}

type identity struct {
	cert  *x509.Certificate
	key   crypto.Signer
	chain []byte // PEM, from cert up to but without the root
}

func newStoreFixture(t *testing.T) *storeFixture {
	e := suite.New(t)
	libs, err := e.Jars(launch.LatestKafka)
	suite.Must(t, err)
	t.Chdir(e.Work)
	const open = "JDK_JAVA_OPTIONS=--add-opens=java.base/sun.security.tools.keytool=ALL-UNNAMED"
	var log strings.Builder
	cmd := launch.Command(t.Context(), e.Work, []string{"LIBS=" + libs, open}, &log, e.ApacheScript(), "run", e.Path("security/Stores.java"))
	cmd.Stdout = nil
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	suite.Must(t, inErr, outErr, cmd.Start())
	t.Cleanup(func() {
		if cmd.Wait(); t.Failed() && testing.Verbose() {
			t.Log(log.String()[max(0, log.Len()-1000):])
		}
	})
	return &storeFixture{t, e, in, bufio.NewScanner(out), map[string]*identity{}}
}

func (f *storeFixture) ask(fields ...string) string {
	fmt.Fprintln(f.java, strings.Join(fields, "\t"))
	for f.answers.Scan() {
		if answer, ok := strings.CutPrefix(f.answers.Text(), "="); ok {
			return answer
		}
	}
	return "the JVM has ended"
}

// issue writes NAME.key, NAME.crt, NAME.chain, and NAME.pem with the key and the chain. A nil key means a new
// EC key, and an empty issuer a self-signed certificate.
func (f *storeFixture) issue(name, issuer string, key crypto.Signer, edits ...func(*x509.Certificate)) {
	if key == nil {
		key, _ = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, SerialNumber: big.NewInt(int64(len(f.issued) + 1)),
		NotBefore: time.Now().Add(-48 * time.Hour), NotAfter: time.Now().AddDate(1, 0, 0), DNSNames: []string{storeHost},
	}
	for _, edit := range edits {
		edit(template)
	}
	parent := f.issued[issuer]
	if parent == nil {
		parent = &identity{cert: template, key: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent.cert, key.Public(), parent.key)
	cert, parseErr := x509.ParseCertificate(der)
	keyDER, keyErr := x509.MarshalPKCS8PrivateKey(key)
	suite.Must(f.t, err, parseErr, keyErr)
	certPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	keyPEM := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})
	chain := slices.Concat(certPEM, parent.chain)
	for suffix, text := range map[string][]byte{".key": keyPEM, ".crt": certPEM, ".chain": chain, ".pem": slices.Concat(keyPEM, chain)} {
		suite.Must(f.t, os.WriteFile(name+suffix, text, 0o600))
	}
	if issuer == "" {
		chain = nil
	}
	f.issued[name] = &identity{cert, key, chain}
}

// run runs commands that write the file "store". Those of keytool get the store and its password.
func (f *storeFixture) run(t *testing.T, commands []string) {
	for _, command := range commands {
		command = strings.ReplaceAll(command, "$PASSWORD", storePassword)
		words := strings.Fields(command)
		if words[0] != "keytool" {
			suite.Must(t, f.e.Run(f.e.Work, nil, "sh", "-c", command))
		} else if answer := f.ask(append(words, "-noprompt", "-keystore", "store", "-storepass", storePassword)...); answer != "ok" {
			t.Fatalf("%s: %s", command, answer)
		}
	}
}

// withKalda is what Apache's peer sees of Kalda with the given settings, and Kalda's own error.
func (f *storeFixture) withKalda(t *testing.T, peerRole, settings, peerSettings string) (string, error) {
	values := map[string]string{}
	for pair := range strings.FieldsSeq(settings) {
		key, value, _ := strings.Cut(pair, "=")
		values[key] = value
	}
	scope, err := config.ClientScope(values)
	suite.Must(t, err)
	provider, err := certs.New(authn.TLSOptions(scope, config.SSL, nil))
	if err != nil {
		return "refused: at the start", err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	suite.Must(t, err)
	result := make(chan error, 1)
	go func() {
		socket, err := listener.Accept()
		if err != nil {
			result <- err
			return
		}
		defer socket.Close()
		conn := tls.Server(socket, provider.ServerConfig())
		if peerRole == "server" {
			conn = tls.Client(socket, provider.ClientConfig(storeHost))
		}
		if _, err = conn.Write([]byte{1}); err == nil {
			_, err = io.ReadAll(conn)
		}
		result <- err
	}()
	seen := f.ask(peerRole, fmt.Sprint(listener.Addr().(*net.TCPAddr).Port), peerSettings)
	return seen, errors.Join(listener.Close(), <-result)
}
