// Package tlsinfo recognizes TLS streams, explains handshake errors, and renders certificate names. It reads
// no key stores, so that a client can use it without package certs.
package tlsinfo

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/kalda/kalda/internal/platform"
)

// LooksLikeTLS reports whether a stream's first bytes (three or more) start a TLS handshake or alert. As the
// length of a Kafka or ZooKeeper frame they would mean over 350 MB.
func LooksLikeTLS(first []byte) bool {
	const alert, handshake = 21, 22
	if len(first) < 3 {
		return false
	}
	hasRecordType := first[0] == alert || first[0] == handshake
	hasVersion := first[1] == 3 && first[2] <= 4 // from SSL 3.0 to TLS 1.3
	return hasRecordType && hasVersion
}

// MismatchAlert is a fatal TLS alert (unexpected_message). A server sends it before closing a connection on
// which only one side uses TLS, so that the client can tell this from a server that is shutting down.
const MismatchAlert = "\x15\x03\x03\x00\x02\x02\x0a"

// IsAlert reports whether err is a TLS alert that the peer sent.
func IsAlert(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error"
}

// withheld explains why an untrusted client certificate looks like a missing one: the server lists the
// authorities that it trusts, and Java and Go send no certificate from any other.
const withheld = "the client has no certificate from an authority in the server's trust store"

// ExplainHandshake adds the likely cause to an error of a TLS handshake, on either side.
func ExplainHandshake(err error) error {
	if err == nil {
		return nil
	}
	_, plaintext := errors.AsType[tls.RecordHeaderError](err)
	switch alert := alertText(err); {
	case plaintext || alert == "unexpected message":
		return fmt.Errorf("the peer does not use TLS on this connection: %w", err)
	case alert == "handshake failure": // TLS 1.2 has one alert for both.
		return fmt.Errorf(withheld+", or the two share no cipher suite: %w", err)
	case errors.Is(err, io.EOF) || errors.Is(err, platform.ErrConnReset):
		return fmt.Errorf("the peer closed the connection; perhaps TLS is not enabled on its port: %w", err)
	}
	return ExplainCertificate(err)
}

// ExplainCertificate is the part of ExplainHandshake that says whose certificate was refused, and why.
func ExplainCertificate(err error) error {
	if err == nil {
		return nil
	}
	if v, ok := errors.AsType[*tls.CertificateVerificationError](err); ok && len(v.UnverifiedCertificates) > 0 {
		leaf := v.UnverifiedCertificates[0]
		err = fmt.Errorf("%w (subject %.200q, issuer %.200q)", err, SubjectName(leaf), leaf.Issuer)
	}
	_, untrusted := errors.AsType[x509.UnknownAuthorityError](err)
	switch alert := alertText(err); {
	case untrusted:
		return fmt.Errorf("the peer's certificate is not signed by an authority in the trust store: %w", err)
	case alert == "certificate required":
		return fmt.Errorf("the peer did not get a certificate that it accepts: "+withheld+": %w", err)
	case strings.HasSuffix(err.Error(), "client didn't provide a certificate"):
		return fmt.Errorf(withheld+": %w", err)
	case alert == "bad certificate": // Kalda's one alert for whatever its verification refuses
		return fmt.Errorf("the peer did not get a certificate that it accepts; ours may be expired or untrusted, and the peer's log says which: %w", err)
	case strings.Contains(alert, "certificate"):
		return fmt.Errorf("the peer did not get a certificate that it accepts: %w", err)
	}
	return err
}

func alertText(err error) string {
	_, alert, _ := strings.Cut(err.Error(), "remote error: tls: ")
	return alert
}
