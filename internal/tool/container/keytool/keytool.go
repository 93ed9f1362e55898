// Package keytool imitates the two commands of Java's keytool with which Bitnami's charts turn PEM files into
// stores. It refuses every other command and option by name.
package keytool

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"

	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/tool/cli"
)

const usage = `This image has no Java. Its keytool supports only:
  keytool -importcert -file PEM -keystore FILE -storepass PASSWORD [-alias NAME]
  keytool -importkeystore -srckeystore FILE -srcstorepass PASSWORD -destkeystore NEW -deststorepass PASSWORD`

// storeMode lets the group read a store, because the containers of a pod may run as different users.
const storeMode = 0o640

// options maps an option, with its hyphen, to its value.
type options map[string]string

// Run is `keytool`.
func Run(env *cli.Env, args []string) int {
	if err := run(env, args); err != nil {
		fmt.Fprintln(env.Err, "keytool:", err)
		return 1
	}
	return 0
}

func run(env *cli.Env, args []string) error {
	command, given := "", options{}
	for i := 0; i < len(args); i++ {
		switch name := args[i]; name {
		case "-import", "-importcert", "-importkeystore":
			command = name
		case "-noprompt", "-trustcacerts": // Both only avoid a question, and none is asked.
		case "-file", "-keystore", "-storepass", "-alias",
			"-srckeystore", "-srcstoretype", "-srcstorepass", "-destkeystore", "-deststorepass":
			i++
			if i == len(args) {
				return fmt.Errorf("%s needs a value", name)
			}
			given[name] = args[i]
		default:
			if !strings.HasPrefix(name, "-") {
				name = fmt.Sprint("argument ", i+1) // It may be a part of a password.
			}
			return fmt.Errorf("%s is not supported. %s", name, usage)
		}
	}
	switch command {
	case "":
		return errors.New(usage)
	case "-importkeystore":
		return importKeyStore(given)
	}
	return importCertificate(env, given)
}

// check fails if a required option is missing or empty, or if there is any other but the optional one.
func (o options) check(optional string, required ...string) error {
	for _, name := range slices.Sorted(maps.Keys(o)) {
		if name != optional && !slices.Contains(required, name) {
			return fmt.Errorf("%s is not supported with this command. %s", name, usage)
		}
	}
	for _, name := range required {
		switch {
		case o[name] != "":
		case strings.HasSuffix(name, "pass"):
			return fmt.Errorf("%s is missing or empty; Bitnami's ZooKeeper chart passes it only with usePasswordFiles=false", name)
		default:
			return fmt.Errorf("%s is missing or empty", name)
		}
	}
	return nil
}

// importKeyStore copies a key and its chain to a new store. That is in PKCS12, as keytool's are since Java 9.
func importKeyStore(o options) error {
	err := o.check("-srcstoretype", "-srckeystore", "-srcstorepass", "-destkeystore", "-deststorepass")
	if err != nil {
		return err
	}
	source := certs.Store{Type: o["-srcstoretype"], Path: o["-srckeystore"], Password: o["-srcstorepass"]}
	pairs, err := source.KeyPairs()
	if err != nil {
		return err
	}
	if len(pairs) > 1 {
		return fmt.Errorf("%s holds %d keys, and only one can be imported", source, len(pairs))
	}
	chain, err := x509.ParseCertificates(slices.Concat(pairs[0].Certificate...))
	if err != nil {
		return err
	}
	data, err := pkcs12.Modern2023.Encode(pairs[0].PrivateKey, chain[0], chain[1:], o["-deststorepass"])
	if err != nil {
		return err
	}
	file, err := os.OpenFile(o["-destkeystore"], os.O_WRONLY|os.O_CREATE|os.O_EXCL, storeMode)
	if err != nil {
		return fmt.Errorf("-destkeystore must be a new file: %w", err)
	}
	_, err = file.Write(data)
	return errors.Join(err, file.Close())
}

// importCertificate adds a trusted certificate to a JKS store, which it creates if necessary.
func importCertificate(env *cli.Env, o options) error {
	if err := o.check("-alias", "-file", "-keystore", "-storepass"); err != nil {
		return err
	}
	path, password, alias := o["-keystore"], o["-storepass"], cmp.Or(o["-alias"], "mykey")
	if strings.ContainsFunc(password, func(r rune) bool { return r > unicode.MaxASCII }) {
		return errors.New("-storepass must be ASCII")
	}
	found, err := certs.Store{Path: o["-file"]}.Trusted()
	if err != nil {
		return err
	}
	if len(found) > 1 {
		fmt.Fprintf(env.Err, "keytool: as with Java's keytool, only the first certificate in %s is trusted\n", o["-file"])
	}
	store, err := loadJKS(path, password)
	if err != nil {
		return err
	}
	// An init container can run again on the same volume, so the same certificate is accepted again.
	old, _ := store.GetTrustedCertificateEntry(alias)
	isTaken := store.IsTrustedCertificateEntry(alias) || store.IsPrivateKeyEntry(alias)
	if isTaken && !bytes.Equal(old.Certificate.Content, found[0].Raw) {
		return fmt.Errorf("%s already has another entry with the alias %s", path, alias)
	}
	entry := keystore.TrustedCertificateEntry{
		CreationTime: time.Now(), Certificate: keystore.Certificate{Type: "X.509", Content: found[0].Raw},
	}
	if err := store.SetTrustedCertificateEntry(alias, entry); err != nil {
		return err
	}
	var data bytes.Buffer
	if err := store.Store(&data, []byte(password)); err != nil {
		return err
	}
	return os.WriteFile(path, data.Bytes(), storeMode)
}

// loadJKS returns an empty store if the file does not exist.
func loadJKS(path, password string) (keystore.KeyStore, error) {
	store := keystore.New()
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return store, nil
	}
	if err != nil {
		return store, err
	}
	defer file.Close()
	// Package certs checks the file's lengths, which the library would allocate unchecked.
	if _, err := (certs.Store{Path: path, Password: password}).Trusted(); err != nil {
		return store, err
	}
	if err := store.Load(file, []byte(password)); err != nil {
		return store, fmt.Errorf("a certificate can be added only to a JKS store: %s: %w", path, err)
	}
	return store, nil
}
