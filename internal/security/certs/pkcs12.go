package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"

	"software.sslmate.com/src/go-pkcs12"
)

// javaTrustedOID is the attribute with which keytool marks a trusted certificate.
const javaTrustedOID = "2.16.840.1.113894.746875.1.1"

type pkcs12File struct {
	data     []byte
	password string
}

// blocks decodes a file that has any number of keys but no trusted certificate.
func (f pkcs12File) blocks() (pemFile, error) {
	return pkcs12.ToPEM(f.data, f.password) //nolint:staticcheck // parsePrivateKey ignores its wrong labels
}

// singleKey decodes a file with one key, and also returns the certificates outside that key's chain.
func (f pkcs12File) singleKey() (tls.Certificate, []*x509.Certificate, error) {
	key, first, others, err := pkcs12.DecodeChain(f.data, f.password)
	if err != nil {
		return tls.Certificate{}, nil, f.explain(err)
	}
	return buildChain(key, append([]*x509.Certificate{first}, others...))
}

// keyPairs ignores the key password, as keytool does when it writes PKCS12.
func (f pkcs12File) keyPairs(string) ([]tls.Certificate, error) {
	pair, _, err := f.singleKey()
	if err == nil {
		return []tls.Certificate{pair}, nil
	}
	if blocks, blocksErr := f.blocks(); blocksErr == nil {
		return blocks.keyPairs("")
	}
	return nil, err
}

func (f pkcs12File) trusted() ([]*x509.Certificate, error) {
	all, err := pkcs12.DecodeTrustStore(f.data, f.password)
	if err == nil {
		return all, nil
	}
	// In a key store Java trusts the key's own certificate and the marked ones, but not the key's issuers.
	// The library reveals only whether any is marked; keytool stores those apart from the chain.
	pair, rest, keyErr := f.singleKey()
	if keyErr != nil {
		return nil, f.explain(err)
	}
	if _, err := f.blocks(); err == nil || !strings.Contains(err.Error(), javaTrustedOID) {
		rest = nil
	}
	return append(rest, pair.Leaf), nil
}

func (f pkcs12File) explain(err error) error {
	switch {
	case errors.Is(err, pkcs12.ErrIncorrectPassword) && f.password == "":
		return errors.New("the PKCS12 file needs a store password")
	case errors.Is(err, pkcs12.ErrIncorrectPassword):
		return ErrStorePassword
	case strings.Contains(err.Error(), "private key missing"):
		return errNoKey
	case strings.Contains(err.Error(), "error reading P12 data"):
		return errors.New("the file is truncated, or is not JKS, PKCS12 or PEM")
	}
	return fmt.Errorf("cannot read it: %w", err)
}
