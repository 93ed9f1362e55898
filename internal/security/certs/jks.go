package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
)

type jksFile struct{ store keystore.KeyStore }

func parseJKS(data []byte, password string) (storeFile, error) {
	if !jksLengthsFit(data) {
		return nil, errors.New("the JKS file is truncated or damaged")
	}
	store := keystore.New(keystore.WithOrderedAliases(), keystore.WithCaseExactAliases())
	err := store.Load(bytes.NewReader(data), jksPassword(password))
	// Without a password Java skips the integrity check, which is the library's last step.
	if err != nil && (password != "" || !strings.Contains(err.Error(), "invalid digest")) {
		return nil, ErrStorePassword
	}
	return jksFile{store}, nil
}

// jksPassword encodes a password as Latin-1, because the library widens each byte to one Java character.
func jksPassword(password string) (b []byte) {
	for _, r := range password {
		b = append(b, byte(r))
	}
	return b
}

// jksLengthsFit reports whether every length in the file lies within it. The library allocates whatever a
// length says, so reloading a damaged file could otherwise exhaust a running server's memory.
func jksLengthsFit(data []byte) bool {
	ok := true
	next := func(n uint64) (field []byte) {
		if ok = ok && n <= uint64(len(data)); ok {
			field, data = data[:n], data[n:]
		}
		return field
	}
	number := func(size uint64) (n uint64) {
		for _, b := range next(size) {
			n = n<<8 | uint64(b)
		}
		return n
	}
	const privateKeyTag, timestampSize, digestSize = 1, 8, 20
	_, version := number(4), number(4)
	for entries := number(4); ok && entries > 0; entries-- {
		tag, certs := number(4), uint64(1)
		next(number(2) + timestampSize) // the alias
		if tag == privateKeyTag {
			next(number(4))
			certs = number(4)
		}
		for ; ok && certs > 0; certs-- {
			if version > 1 {
				next(number(2)) // the certificate's type
			}
			next(number(4))
		}
	}
	return ok && len(data) >= digestSize
}

func (f jksFile) keyPairs(keyPassword string) (pairs []tls.Certificate, err error) {
	for _, alias := range f.store.Aliases() {
		if !f.store.IsPrivateKeyEntry(alias) {
			continue
		}
		pair, err := f.keyPair(alias, keyPassword)
		if err != nil {
			return nil, fmt.Errorf("entry %q: %w", alias, err)
		}
		pairs = append(pairs, pair)
	}
	return pairs, nil
}

func (f jksFile) keyPair(alias, keyPassword string) (pair tls.Certificate, err error) {
	entry, err := f.store.GetPrivateKeyEntry(alias, jksPassword(keyPassword))
	if err != nil {
		return pair, ErrKeyPassword
	}
	key, err := parsePrivateKey(entry.PrivateKey)
	if err != nil {
		return pair, err
	}
	chain := make([]*x509.Certificate, len(entry.CertificateChain))
	for i, c := range entry.CertificateChain {
		if chain[i], err = x509.ParseCertificate(c.Content); err != nil {
			return pair, err
		}
	}
	pair, _, err = buildChain(key, chain)
	return pair, err
}

// trusted returns what Java trusts: the certificate entries, and the first certificate of each key entry.
func (f jksFile) trusted() ([]*x509.Certificate, error) {
	var all [][]byte
	for _, alias := range f.store.Aliases() {
		if entry, err := f.store.GetTrustedCertificateEntry(alias); err == nil {
			all = append(all, entry.Certificate.Content)
		} else if chain, _ := f.store.GetPrivateKeyEntryCertificateChain(alias); len(chain) > 0 {
			all = append(all, chain[0].Content)
		}
	}
	return parseCertificates(all)
}

// parseCertificates leaves out certificates with a negative serial number, which Go cannot use. Copies of the
// JDK's cacerts hold one, and it must not make the others unusable.
func parseCertificates(encoded [][]byte) (certs []*x509.Certificate, err error) {
	for i, der := range encoded {
		cert, err := x509.ParseCertificate(der)
		if err == nil {
			certs = append(certs, cert)
		} else if len(encoded) == 1 || !strings.Contains(err.Error(), "negative serial number") {
			return nil, fmt.Errorf("certificate %d: %w", i+1, err)
		}
	}
	return certs, nil
}
