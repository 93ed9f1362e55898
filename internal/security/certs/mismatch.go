package certs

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
	return len(first) >= 3 && (first[0] == alert || first[0] == handshake) && first[1] == 3 && first[2] <= 4
}

// MismatchAlert is a fatal TLS alert (unexpected_message). A server sends it before closing a connection on
// which only one side uses TLS, so that the client can tell this from a server that is shutting down.
const MismatchAlert = "\x15\x03\x03\x00\x02\x02\x0a"

// IsAlert reports whether err is a TLS alert that the peer sent.
func IsAlert(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error"
}

// ExplainHandshake adds the likely cause to an error of a TLS handshake, on either side.
func ExplainHandshake(err error) error {
	if err == nil {
		return nil
	}
	_, plaintext := errors.AsType[tls.RecordHeaderError](err)
	_, untrusted := errors.AsType[x509.UnknownAuthorityError](err)
	_, alert, _ := strings.Cut(err.Error(), "remote error: tls: ")
	switch {
	case plaintext || alert == "unexpected message":
		return fmt.Errorf("the peer does not use TLS on this connection: %w", err)
	case untrusted:
		return fmt.Errorf("the peer's certificate does not lead to the trust store: %w", err)
	case strings.Contains(alert, "certificate"):
		return fmt.Errorf("the peer did not get a certificate that it accepts: %w", err)
	case errors.Is(err, io.EOF) || errors.Is(err, platform.ErrConnReset):
		return fmt.Errorf("the peer closed the connection; it may not use TLS on this port: %w", err)
	}
	return err
}
