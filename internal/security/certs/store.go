// Package certs turns Java's TLS settings into crypto/tls configurations, for all servers and clients.
//
// It reads JKS, PKCS12 and PEM stores, reloads them when their files change, and follows Java where that
// differs from Go: in the names of protocols, cipher suites and subjects, and in host name verification.
// Errors name files and causes, never passwords or keys.
package certs

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/security/secretfile"
)

// Store locates a key store or a trust store. The zero value means none.
type Store struct {
	// Type is JKS, PKCS12, PEM or empty. The content decides among these, because Java reads a PKCS12 file
	// that is declared as JKS, and keytool has written such files by default since Java 9.
	Type         string
	Path         string
	Password     string
	PasswordPath string // a file that holds Password
	KeyPassword  string // default: Password
	// Key and Certificates are inline PEM, in place of Path.
	Key, Certificates string
}

// IsZero reports whether no store is configured.
func (s Store) IsZero() bool { return s.Path == "" && s.Key == "" && s.Certificates == "" }

// String names the store without its secrets.
func (s Store) String() string {
	if s.Path == "" {
		return "(inline PEM)"
	}
	return s.Path
}

var (
	// ErrStorePassword means that a store's integrity check has failed.
	ErrStorePassword = errors.New("the store password is wrong, or the file is damaged")
	// ErrKeyPassword means that a private key could not be decrypted.
	ErrKeyPassword = errors.New("the key password is wrong")
	errNoKey       = errors.New("it holds no private key")
)

// storeFile is the content of a store in one of the formats.
type storeFile interface {
	keyPairs(keyPassword string) ([]tls.Certificate, error)
	trusted() ([]*x509.Certificate, error)
}

// KeyPairs returns the store's private keys, each with its certificate chain. There is at least one.
func (s Store) KeyPairs() (pairs []tls.Certificate, err error) {
	err = s.decode(func(f storeFile, keyPassword string) (err error) {
		if pairs, err = f.keyPairs(keyPassword); err == nil && len(pairs) == 0 {
			return errNoKey
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("key store %s: %w", s, err)
	}
	return pairs, nil
}

// Trusted returns the store's trusted certificates. There is at least one.
func (s Store) Trusted() (all []*x509.Certificate, err error) {
	err = s.decode(func(f storeFile, _ string) (err error) {
		if all, err = f.trusted(); err == nil && len(all) == 0 {
			return errors.New("it holds no certificate")
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("trust store %s: %w", s, err)
	}
	return all, nil
}

// decode opens the store and passes it to use.
func (s Store) decode(use func(f storeFile, keyPassword string) error) (err error) {
	// The libraries panic on some damage, such as an initialization vector of the wrong length.
	defer func() {
		if recover() != nil {
			err = errors.New("the file is damaged")
		}
	}()
	if !slices.Contains([]string{"", "JKS", "PKCS12", "PEM"}, strings.ToUpper(s.Type)) {
		return fmt.Errorf("type %s is not supported; use JKS, PKCS12 or PEM", s.Type)
	}
	if s.PasswordPath != "" {
		text, err := secretfile.ReadText(s.PasswordPath)
		if err != nil {
			return err
		}
		s.Password = strings.TrimSuffix(text, "\n")
	}
	if s.KeyPassword == "" {
		s.KeyPassword = s.Password
	}
	data := []byte(s.Key + "\n" + s.Certificates)
	if s.Path != "" {
		if s.Key != "" || s.Certificates != "" {
			return errors.New("both a file and inline PEM are configured")
		}
		if data, err = secretfile.Read(s.Path); err != nil {
			return err
		}
	}
	f, err := parseStore(data, s.Password)
	if err != nil {
		return err
	}
	return use(f, s.KeyPassword)
}

func parseStore(data []byte, password string) (storeFile, error) {
	switch {
	case len(data) == 0:
		return nil, errors.New("the file is empty")
	case bytes.HasPrefix(data, []byte("\xfe\xed\xfe\xed")):
		return parseJKS(data, password)
	case bytes.HasPrefix(data, []byte("\xce\xce\xce\xce")):
		return nil, errors.New("JCEKS is not supported; convert it with keytool -importkeystore")
	case len(data) > 1 && data[0] == 0x30 && data[1] >= 0x80: // a long ASN.1 sequence
		return pkcs12File{data, password}, nil
	default:
		return parsePEM(data)
	}
}

// buildChain finds key's certificate and its issuers among certs, in any order, and returns the others too.
func buildChain(key any, certs []*x509.Certificate) (tls.Certificate, []*x509.Certificate, error) {
	pair := tls.Certificate{PrivateKey: key}
	signer, ok := key.(crypto.Signer)
	if !ok {
		return pair, nil, errors.New("the private key is not an RSA, EC or Ed25519 key")
	}
	rest := slices.Clone(certs)
	i := slices.IndexFunc(rest, func(c *x509.Certificate) bool {
		public, ok := c.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
		return ok && public.Equal(signer.Public())
	})
	if i < 0 {
		return pair, nil, errors.New("no certificate matches the private key")
	}
	pair.Leaf = rest[i]
	for i >= 0 {
		last := rest[i]
		pair.Certificate, rest = append(pair.Certificate, last.Raw), slices.Delete(rest, i, i+1)
		i = slices.IndexFunc(rest, func(c *x509.Certificate) bool {
			return !c.Equal(last) && bytes.Equal(c.RawSubject, last.RawIssuer) && last.CheckSignatureFrom(c) == nil
		})
	}
	return pair, rest, nil
}

// parsePrivateKey parses an unencrypted key in PKCS #8, PKCS #1 or SEC 1 form.
func parsePrivateKey(der []byte) (any, error) {
	if key, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key, nil
	}
	return nil, errors.New("the private key is damaged, or is not an RSA, EC or Ed25519 key")
}
