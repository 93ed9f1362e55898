// Package authority makes certificate authorities, and issues certificates in PEM, which Apache's servers and
// clients read too. New keys are ECDSA P-256.
package authority

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"
)

const (
	// Lifetime is how long a new authority is valid.
	Lifetime = 3650 * 24 * time.Hour
	// clockSkew is how far a machine's clock may be behind, and still accept a new certificate.
	clockSkew = time.Hour
)

// Authority signs certificates.
type Authority struct {
	key   crypto.Signer
	chain []*x509.Certificate // its own certificate, and then its issuers as far as they are known
}

// New makes a self-signed authority.
func New(name string, now time.Time) (*Authority, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: now.Add(-clockSkew), NotAfter: now.Add(Lifetime),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	cert, err := sign(template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	return &Authority{key, []*x509.Certificate{cert}}, nil
}

// From returns the authority that has this key. The certificates may be in any order. Where one has
// been renewed with the same key, the one that lasts longest counts.
func From(certs []*x509.Certificate, private crypto.PrivateKey) (*Authority, error) {
	key, ok := private.(crypto.Signer)
	if !ok {
		return nil, errors.New("the key cannot sign")
	}
	certs = slices.Clone(certs)
	slices.SortStableFunc(certs, func(x, y *x509.Certificate) int { return y.NotAfter.Compare(x.NotAfter) })
	i := slices.IndexFunc(certs, func(c *x509.Certificate) bool {
		public, ok := c.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
		return ok && public.Equal(key.Public())
	})
	switch {
	case i < 0:
		return nil, errors.New("the key does not belong to the authority's certificate")
	case !certs[i].IsCA:
		return nil, fmt.Errorf("%s is not an authority: its certificate lacks CA:TRUE", certs[i].Subject)
	}
	a := &Authority{key: key}
	for i >= 0 {
		last := certs[i]
		a.chain = append(a.chain, last)
		if a.HasRoot() {
			break
		}
		i = slices.IndexFunc(certs, func(c *x509.Certificate) bool {
			return !slices.ContainsFunc(a.chain, c.Equal) && last.CheckSignatureFrom(c) == nil
		})
	}
	return a, nil
}

// HasRoot reports whether the authority's chain ends in a root.
func (a *Authority) HasRoot() bool {
	last := a.chain[len(a.chain)-1]
	hasOtherSigner := len(last.AuthorityKeyId) > 0 && !bytes.Equal(last.AuthorityKeyId, last.SubjectKeyId)
	return bytes.Equal(last.RawIssuer, last.RawSubject) && !hasOtherSigner
}

// Certificates returns the authority's chain in PEM.
func (a *Authority) Certificates() []byte { return Encode(a.chain) }

// Key returns the authority's private key in PEM.
func (a *Authority) Key() ([]byte, error) { return encodeKey(a.key) }

// Expiry returns when the first certificate of the authority's chain expires.
func (a *Authority) Expiry() time.Time {
	first := slices.MinFunc(a.chain, func(x, y *x509.Certificate) int { return x.NotAfter.Compare(y.NotAfter) })
	return first.NotAfter
}

// Issue returns a new private key with its certificate chain. With a host, the certificate serves that host
// and its aliases, as a server and as a client. Without one it is only a client's.
func (a *Authority) Issue(name, host string, now, expiry time.Time, aliases ...string) ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: now.Add(-clockSkew), NotAfter: expiry,
		BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature,
	}
	if host != "" {
		template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
		for _, address := range append([]string{host}, aliases...) {
			if ip := net.ParseIP(address); ip != nil {
				template.IPAddresses = append(template.IPAddresses, ip)
			} else {
				template.DNSNames = append(template.DNSNames, address)
			}
		}
	}
	template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageClientAuth)
	cert, err := sign(template, a.chain[0], key.Public(), a.key)
	if err != nil {
		return nil, err
	}
	if err := a.verify(cert, now); err != nil {
		return nil, fmt.Errorf("a certificate from %s would be refused: %w", a.chain[0].Subject, err)
	}
	chain := []*x509.Certificate{cert}
	for _, c := range a.chain {
		if !bytes.Equal(c.RawIssuer, c.RawSubject) {
			chain = append(chain, c)
		}
	}
	encodedKey, err := encodeKey(key)
	return append(encodedKey, Encode(chain)...), err
}

// verify finds an authority that has expired, or whose constraints exclude the name or the first usage.
func (a *Authority) verify(cert *x509.Certificate, now time.Time) error {
	options := x509.VerifyOptions{
		Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(),
		CurrentTime: now, KeyUsages: cert.ExtKeyUsage[:1],
	}
	last := len(a.chain) - 1
	options.Roots.AddCert(a.chain[last])
	for _, c := range a.chain[:last] {
		options.Intermediates.AddCert(c)
	}
	_, err := cert.Verify(options)
	return err
}

func sign(template, issuer *x509.Certificate, public any, key crypto.Signer) (*x509.Certificate, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, issuer, public, key)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}

// Encode returns certificates in PEM.
func Encode(certs []*x509.Certificate) (text []byte) {
	for _, c := range certs {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return text
}

func encodeKey(key crypto.Signer) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), nil
}
