package certs

import (
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"strings"

	"software.sslmate.com/src/go-pkcs12"
)

// decryptPKCS8 decrypts an ENCRYPTED PRIVATE KEY block. go-pkcs12 implements the schemes that Java accepts
// (PBES2 with AES, and the PKCS #12 ones), but only for a key inside a PKCS #12 file, so this builds one.
func decryptPKCS8(encrypted []byte, password string) (any, error) {
	// The library also wants a certificate in the file, but any will do.
	signer, template := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), &x509.Certificate{}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, signer.Public(), signer)
	if err != nil {
		return nil, err
	}
	file, err := wrapInPKCS12(encrypted, cert, password)
	if err != nil {
		return nil, err
	}
	key, _, _, err := pkcs12.DecodeChain(file, password)
	switch {
	case err == nil:
		return key, nil
	case strings.Contains(err.Error(), "not supported"):
		return nil, fmt.Errorf("%w; convert the key with openssl pkcs8 -topk8 -v2 aes256", err)
	default:
		return nil, ErrKeyPassword
	}
}

// wrapInPKCS12 encodes a PFX (RFC 7292) with the PBMAC1 checksum (RFC 9579) that the library insists on. The
// result never leaves memory, so that checksum protects nothing and its parameters do not matter.
func wrapInPKCS12(encryptedKey, cert []byte, password string) ([]byte, error) {
	salt := make([]byte, 16)
	macKey, err := pbkdf2.Key(sha256.New, password, salt, 1, sha256.Size)
	type sequence = []any
	encode := func(v any) []byte {
		der, encodeErr := asn1.Marshal(v)
		err = errors.Join(err, encodeErr)
		return der
	}
	oid := func(arcs ...int) asn1.ObjectIdentifier { return append([]int{1, 2, 840, 113549}, arcs...) }
	typed := func(id asn1.ObjectIdentifier, der []byte) sequence {
		return sequence{id, asn1.RawValue{Class: asn1.ClassContextSpecific, IsCompound: true, Bytes: der}}
	}
	var (
		data, x509Certificate = oid(1, 7, 1), oid(1, 9, 22, 1)
		keyBag, certBag       = oid(1, 12, 10, 1, 2), oid(1, 12, 10, 1, 3)
		hmacSHA256            = sequence{oid(2, 9), asn1.NullRawValue}
		kdf                   = sequence{oid(1, 5, 12), sequence{salt, 1, sha256.Size, hmacSHA256}}
		pbmac1                = sequence{oid(1, 5, 14), sequence{kdf, hmacSHA256}}
	)
	bags := encode(sequence{
		typed(keyBag, encryptedKey), typed(certBag, encode(typed(x509Certificate, encode(cert)))),
	})
	content := encode(sequence{typed(data, encode(bags))})
	mac := hmac.New(sha256.New, macKey)
	mac.Write(content)
	file := encode(sequence{3, typed(data, encode(content)), sequence{sequence{pbmac1, mac.Sum(nil)}, salt, 1}})
	return file, err
}
