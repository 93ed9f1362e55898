package certs

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/format/javahash"
	"github.com/kalda/kalda/internal/security/tlsinfo"
)

var errNoCertificate = errors.New("no certificate matches the private key")

// buildChain finds key's certificate and its issuers among certs, in any order. It does not judge them: that
// is for the peer that receives the chain.
func buildChain(key any, certs []*x509.Certificate) (tls.Certificate, error) {
	signer, ok := key.(crypto.Signer)
	if !ok {
		return tls.Certificate{}, errKeyType
	}
	i := slices.IndexFunc(certs, func(c *x509.Certificate) bool {
		public, ok := c.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
		return ok && public.Equal(signer.Public())
	})
	if i < 0 {
		return tls.Certificate{}, errNoCertificate
	}
	pair, rest := tls.Certificate{PrivateKey: key, Leaf: certs[i]}, slices.Clone(certs)
	for c := certs[i]; c != nil; c = findIssuer(c, rest) {
		pair.Certificate, rest = append(pair.Certificate, c.Raw), slices.DeleteFunc(rest, c.Equal)
	}
	return pair, nil
}

// findIssuer returns the first candidate with the issuer's name that has signed c. If Go cannot check the
// signature's algorithm, the name is enough.
func findIssuer(c *x509.Certificate, candidates []*x509.Certificate) *x509.Certificate {
	issuer := tlsinfo.CanonicalName(c.RawIssuer)
	for _, candidate := range candidates {
		if !bytes.Equal(tlsinfo.CanonicalName(candidate.RawSubject), issuer) {
			continue
		}
		err := candidate.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature)
		_, insecure := errors.AsType[x509.InsecureAlgorithmError](err)
		if err == nil || insecure || errors.Is(err, x509.ErrUnsupportedAlgorithm) {
			return candidate
		}
	}
	return nil
}

// sortAsJava puts the key first that Java's default key manager would use. Which one that is matters, because
// a certificate is an identity. Java's peers ask for EC keys before others, and among keys of one algorithm
// the manager takes the first in a HashMap of the aliases.
func sortAsJava(entries []keyEntry) {
	javahash.SortAsMap(entries, func(e keyEntry) string { return e.alias })
	algorithm := func(e *keyEntry) int {
		order := []x509.PublicKeyAlgorithm{x509.ECDSA, x509.Ed25519, x509.RSA}
		return slices.Index(order, e.pair.Leaf.PublicKeyAlgorithm)
	}
	slices.SortStableFunc(entries, func(a, b keyEntry) int {
		return cmp.Compare(algorithm(&a), algorithm(&b))
	})
}

// usableFirst moves the keys to the end that a peer would reject for their dates or their usage, as the key
// manager of ZooKeeper (PKIX) does.
func usableFirst(pairs []tls.Certificate, usage x509.ExtKeyUsage, now time.Time) []tls.Certificate {
	var usable, others []tls.Certificate
	for i := range pairs {
		if leaf := pairs[i].Leaf; checkDates(leaf, now) == nil && checkUsage(leaf, usage) == nil {
			usable = append(usable, pairs[i])
		} else {
			others = append(others, pairs[i])
		}
	}
	return append(usable, others...)
}
