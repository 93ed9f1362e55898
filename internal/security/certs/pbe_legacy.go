package certs

// PKCS #12's own encryption schemes (triple DES and RC2) were the default before Java 12 and OpenSSL 3.
// go-pkcs12 implements them, but only for whole files of a few shapes. So each encrypted part is put into a
// file of such a shape, which never leaves memory.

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

func decryptLegacyKey(info *element, password string) (any, error) {
	// The library also wants a certificate in the file, but any will do.
	signer, template := placeholderKey(), &x509.Certificate{}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, signer.Public(), signer)
	if err != nil {
		return nil, err
	}
	safe := plainSafe(typed(pkcsOID(1, 12, 10, 1, 2), info.der()),
		typed(pkcsOID(1, 12, 10, 1, 3), typed(pkcsOID(1, 9, 22, 1), mustMarshal(cert))))
	file, err := wrapInPKCS12(info.at(0), password, safe)
	if err != nil {
		return nil, err
	}
	key, _, _, err := pkcs12.DecodeChain(file, password)
	return key, explainLegacy(err, info.at(0))
}

// decryptLegacyCertificates returns the certificates of an encrypted safe. The library does not return their
// attributes. It reveals only whether all, none or some of them are marked as trusted. Without the aliases,
// a key that has two certificates is always presented with the first.
func decryptLegacyCertificates(safe, algorithm *element, password string) (bags []bag, err error) {
	file, err := wrapInPKCS12(algorithm, password, safe.der())
	if err != nil {
		return nil, err
	}
	trust := marked
	certs, err := pkcs12.DecodeTrustStore(file, password)
	if err != nil {
		key, _ := x509.MarshalPKCS8PrivateKey(placeholderKey())
		keySafe := plainSafe(typed(pkcsOID(1, 12, 10, 1, 1), key))
		if file, err = wrapInPKCS12(algorithm, password, safe.der(), keySafe); err != nil {
			return nil, err
		}
		_, first, others, err := pkcs12.DecodeChain(file, password)
		if err != nil {
			return nil, explainLegacy(err, algorithm)
		}
		certs, trust = append([]*x509.Certificate{first}, others...), unmarked
		_, err = pkcs12.ToPEM(file, password) //nolint:staticcheck // It fails at the first unknown attribute.
		if err != nil && strings.Contains(err.Error(), oidJavaTrusted) {
			trust = someMarked
		}
	}
	for _, c := range certs {
		bags = append(bags, bag{certificate: c.Raw, trust: trust})
	}
	return bags, nil
}

func explainLegacy(err error, algorithm *element) error {
	_, unsupported := errors.AsType[pkcs12.NotImplementedError](err)
	switch text := fmt.Sprint(err); {
	case err == nil:
		return nil
	case unsupported || strings.Contains(text, "is not supported"):
		return unsupportedEncryption(algorithm.at(0).oid())
	case strings.Contains(text, "error parsing PKCS#8 private key"):
		return errKeyType
	case strings.HasPrefix(text, "x509: "):
		return fmt.Errorf("%w; remove that certificate, or convert the store with keytool -importkeystore", err)
	}
	return errDecryption
}

func placeholderKey() ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
}

func pkcsOID(arcs ...int) asn1.ObjectIdentifier { return append([]int{1, 2, 840, 113549}, arcs...) }

// typed encodes a value with the identifier of its type, which is the form of both safes and bags.
func typed(id asn1.ObjectIdentifier, der []byte) []byte {
	return encodeDER(tagSequence, mustMarshal(id), encodeDER(tagExplicit0, der))
}

func plainSafe(parts ...[]byte) []byte {
	return typed(pkcsOID(1, 7, 1), mustMarshal(encodeDER(tagSequence, parts...)))
}

// wrapInPKCS12 encodes a PFX (RFC 7292) for safes that are encrypted with algorithm. The library insists on a
// checksum, here PBMAC1 (RFC 9579), which protects nothing, so that its parameters do not matter.
func wrapInPKCS12(algorithm *element, password string, safes ...[]byte) ([]byte, error) {
	if err := checkIterations(algorithm.at(1, 1)); err != nil {
		return nil, err
	}
	salt := make([]byte, 16)
	macKey, err := pbkdf2.Key(sha256.New, password, salt, 1, sha256.Size)
	if err != nil {
		return nil, err
	}
	mac := hmac.New(sha256.New, macKey)
	mac.Write(encodeDER(tagSequence, safes...))
	type sequence = []any
	hmacSHA256 := sequence{pkcsOID(2, 9), asn1.NullRawValue}
	kdf := sequence{pkcsOID(1, 5, 12), sequence{salt, 1, sha256.Size, hmacSHA256}}
	pbmac1 := sequence{pkcsOID(1, 5, 14), sequence{kdf, hmacSHA256}}
	macData := mustMarshal(sequence{sequence{pbmac1, mac.Sum(nil)}, salt, 1})
	return encodeDER(tagSequence, mustMarshal(3), plainSafe(safes...), macData), nil
}
