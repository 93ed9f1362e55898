package main

import (
	"bytes"
	"context"
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// certificatePattern matches a certificate in PEM. In a client file, spaces stand for its line ends.
const certificatePattern = `-----BEGIN CERTIFICATE-----(\s)([^-]+)-----END CERTIFICATE-----`

// redate makes the certificates below the current folder as fresh as on the day on which a release issued
// them, so that an archive works on any date. Each is signed again by its own authority, whose key kalda init
// has stored. It keeps its key, names, extensions and length of life.
func redate(context.Context, []string) {
	r := redater{
		pattern: regexp.MustCompile(certificatePattern), keys: map[string]crypto.Signer{},
		copies: map[string][]byte{}, notBefore: time.Now().Add(-time.Hour),
	}
	for _, path := range must(filepath.Glob("*/authority/*.key")) {
		key, _ := pem.Decode(must(os.ReadFile(path)))
		certificate, _ := pem.Decode(must(os.ReadFile(strings.TrimSuffix(path, ".key") + ".crt")))
		subject := must(x509.ParseCertificate(certificate.Bytes)).RawSubject
		r.keys[string(subject)] = must(x509.ParsePKCS8PrivateKey(key.Bytes)).(crypto.Signer)
	}
	check(filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		switch filepath.Ext(path) {
		case ".crt", ".pem", ".properties":
			text := r.pattern.ReplaceAllFunc(must(os.ReadFile(path)), r.replace)
			return os.WriteFile(path, text, 0) // The file keeps its mode.
		}
		return err
	}))
}

type redater struct {
	pattern   *regexp.Regexp
	keys      map[string]crypto.Signer // of the authorities, by their subject
	copies    map[string][]byte        // by the old certificate, so that equal ones stay equal
	notBefore time.Time
}

// replace takes and returns a match of certificatePattern.
func (r redater) replace(text []byte) []byte {
	match := r.pattern.FindSubmatch(text)
	lineEnd, encoded := match[1], strings.Join(strings.Fields(string(match[2])), "")
	if r.copies[encoded] == nil {
		r.copies[encoded] = r.signAgain(must(base64.StdEncoding.DecodeString(encoded)))
	}
	text = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: r.copies[encoded]})
	return bytes.ReplaceAll(bytes.TrimSpace(text), []byte("\n"), lineEnd)
}

func (r redater) signAgain(der []byte) []byte {
	old := must(x509.ParseCertificate(der))
	template := &x509.Certificate{
		SerialNumber: old.SerialNumber, RawSubject: old.RawSubject, ExtraExtensions: old.Extensions,
		NotBefore: r.notBefore, NotAfter: r.notBefore.Add(old.NotAfter.Sub(old.NotBefore)),
	}
	issuer := &x509.Certificate{RawSubject: old.RawIssuer}
	return must(x509.CreateCertificate(rand.Reader, template, issuer, old.PublicKey, r.keys[string(old.RawIssuer)]))
}
