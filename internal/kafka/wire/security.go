package wire

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/format/principal"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/platform"
	"github.com/kalda/kalda/internal/security/sasl"
	"github.com/kalda/kalda/internal/security/tlsinfo"
)

// Security says how a listener authenticates its clients. It is immutable.
type Security struct {
	TLS *tls.Config // nil: no encryption
	// CertificateUser returns the user name for a verified client certificate. It is not called on a listener
	// with SASL.
	CertificateUser func(*x509.Certificate) (string, error)
	Mechanisms      []sasl.Mechanism // empty: no SASL

	MaxFrameBeforeAuth int32         // limits the size of frames until SASL has succeeded
	AuthTimeout        time.Duration // limits the TLS handshake and SASL together
	FailureDelay       time.Duration // delays the answer to a failure, to slow down password guessing

	Metrics *AuthMetrics
}

// AuthMetrics counts the authentications of one listener. WithoutReauth counts the successful ones whose
// protocol version does not support re-authentication. Expired counts the connections that were closed for a
// request after their session had expired, and TimedOut those that did not authenticate within
// Security.AuthTimeout.
type AuthMetrics struct {
	Succeeded, Failed                obs.Counter
	Reauthenticated, ReauthFailed    obs.Counter
	WithoutReauth, Expired, TimedOut obs.Counter
}

// startTLS runs the handshake and, on a listener without SASL, identifies the client by its certificate. It
// returns false if the connection must close.
func (c *Conn) startTLS() bool {
	err := c.stream.handshakeTLS(c.login.security.TLS)
	if err == nil && c.login.sasl == nil {
		err = c.identifyByCertificate()
	}
	if err == nil {
		return true
	}
	clientLeft := errors.Is(err, io.EOF) || errors.Is(err, platform.ErrConnReset)
	leftAtOnce := clientLeft && !c.stream.tls.transport.serverReplied
	if c.closing.Load() || c.stream.readStopped.Load() || leftAtOnce {
		c.logDisconnect(io.EOF) // This is not a failure: health checks connect and leave at once.
		return false
	}
	c.login.security.Metrics.Failed.Inc()
	c.srv.limitedLog.Warn("TLS handshake failed", "remote", c.Remote, "listener", c.Listener, "error", err)
	c.sleepAfterAuthFailure()
	return false
}

func (c *Conn) identifyByCertificate() error {
	if chain := c.stream.tls.conn.ConnectionState().PeerCertificates; len(chain) > 0 {
		user, err := c.login.security.CertificateUser(chain[0])
		if err != nil {
			return err
		}
		c.Principal = principal.User(user)
	}
	c.login.succeed(c.srv)
	c.login.security.Metrics.Succeeded.Inc()
	return nil
}

func (c *Conn) sleepAfterAuthFailure() {
	c.login.fail()
	clock.Sleep(c.srv.stop, c.login.security.FailureDelay)
}

// closeIfAuthTimedOut closes the connection if it is still authenticating at its deadline. The close is
// logged at debug level only, because it is routine: controllers open connections to brokers and send nothing
// on them, in order to notice when a broker dies.
func (c *Conn) closeIfAuthTimedOut(now int64) {
	if c.login.isOverdue(now) && !c.closing.Load() {
		c.login.security.Metrics.TimedOut.Inc()
		c.srv.cfg.Log.Debug("closing a connection that did not authenticate in time", "remote", c.Remote)
		c.kill()
	}
}

// rejectFrameSize rejects a frame whose size is out of range. b begins with the frame.
func (c *Conn) rejectFrameSize(size int32, b []byte) bool {
	limit := c.login.maxFrame
	switch {
	case !c.stream.usesTLS() && !c.reader.sawFrame && tlsinfo.LooksLikeTLS(b):
		_ = c.stream.writeToNetConn([]byte(tlsinfo.MismatchAlert))
		return c.rejectFrame("the client uses TLS, and this listener does not; check its security.protocol")
	case size <= limit:
		return c.rejectFrame(fmt.Sprintf("frame of %d bytes is too short for a Kafka request", size))
	case limit < c.srv.cfg.MaxFrame:
		return c.rejectFrame(fmt.Sprintf(
			"frame of %d bytes is too large before authentication (sasl.server.max.receive.size is %d)", size, limit))
	}
	return c.rejectFrame(fmt.Sprintf("frame of %d bytes is too large (socket.request.max.bytes is %d)", size, limit))
}
