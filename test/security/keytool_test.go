//go:build processes

package security

import (
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/kalda/kalda/test/suite"
)

// storePassword protects every store and key. It is also every user's password, so that one search of the
// logs finds any leak.
const storePassword = "s3cret-pw"

const (
	plainModule = "org.apache.kafka.common.security.plain.PlainLoginModule required"
	scramModule = "org.apache.kafka.common.security.scram.ScramLoginModule required"
)

// authority makes key stores with the JDK's keytool. Its folder holds ca.pem and trust.jks.
type authority struct {
	e   *suite.Env
	dir string
}

func newAuthority(e *suite.Env, dir string) (*authority, error) {
	a := &authority{e, dir}
	return a, errors.Join(os.MkdirAll(dir, 0o755),
		a.keytool("-genkeypair -keystore all.p12 -alias ca -keyalg EC -dname CN=ca -ext bc:c"),
		a.keytool("-exportcert -keystore all.p12 -alias ca -rfc -file ca.pem"),
		a.keytool("-importcert -keystore trust.jks -storetype JKS -file ca.pem"))
}

func (a *authority) keytool(args string) error {
	return a.e.Run(a.dir, nil,
		strings.Fields("keytool -J-XX:TieredStopAtLevel=1 "+args+" -noprompt -storepass "+storePassword)...)
}

// issue writes a key store NAME.jks or NAME.p12. flags are those of keytool -genkeypair.
func (a *authority) issue(file, flags string) error {
	kind := map[string]string{".jks": "JKS", ".p12": "PKCS12"}[filepath.Ext(file)]
	return errors.Join(a.keytool("-genkeypair -keystore all.p12 -signer ca -alias "+file+" "+flags),
		a.keytool("-importkeystore -srckeystore all.p12 -srcstorepass "+storePassword+" -srcalias "+file+
			" -destkeystore "+file+" -deststoretype "+kind))
}

// expand fills in $STORES, $PASSWORD, $PLAIN and $SCRAM, and further pairs of a name and a value.
func (a *authority) expand(text string, pairs ...string) string {
	return strings.NewReplacer(append(pairs,
		"$STORES", a.dir, "$PASSWORD", storePassword, "$PLAIN", plainModule, "$SCRAM", scramModule)...).Replace(text)
}
