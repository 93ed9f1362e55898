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
	// CertificateUser names the owner of a verified client certificate. With SASL it is not asked.
	CertificateUser func(*x509.Certificate) (string, error)
	Mechanisms      []sasl.Mechanism // empty: no SASL

	MaxFrame     int32         // until SASL has succeeded
	Timeout      time.Duration // for the TLS handshake and SASL together
	FailureDelay time.Duration // before a failure is answered, which slows down guessing

	Metrics *AuthMetrics
}

// AuthMetrics counts the authentications of one listener.
type AuthMetrics struct {
	Succeeded, Failed                obs.Counter
	Reauthenticated, ReauthFailed    obs.Counter
	WithoutReauth, Expired, TimedOut obs.Counter
}

// secure prepares a new connection for the authentication that its listener requires.
func (c *Conn) secure(l *listener) {
	c.Protocol, c.maxFrame = l.Protocol, c.srv.cfg.MaxFrame
	if l.Security == nil {
		return
	}
	c.security = l.Security()
	c.authDeadline.Store(c.srv.ticks(time.Now().Add(c.security.Timeout)))
	if c.security.TLS != nil {
		c.tls = new(tlsStream)
	}
	if len(c.security.Mechanisms) > 0 {
		c.sasl, c.maxFrame = &saslSession{current: l.Security}, min(c.maxFrame, c.security.MaxFrame)
	}
}

// startTLS runs the handshake and, on a listener without SASL, identifies the client by its certificate.
func (c *Conn) startTLS() bool {
	err := c.handshakeTLS()
	if err == nil && c.sasl == nil {
		err = c.identifyByCertificate()
	}
	switch {
	case err == nil:
		return true
	case c.dead.Load(), c.draining.Load(),
		!c.tls.socket.answered && (errors.Is(err, io.EOF) || errors.Is(err, platform.ErrConnReset)):
		c.logEnd(io.EOF) // Health checks connect and leave.
	default:
		c.security.Metrics.Failed.Inc()
		c.srv.refusals.Warn("TLS handshake failed", "remote", c.Remote, "listener", c.Listener, "error", err)
		c.delayFailure()
	}
	return false
}

func (c *Conn) identifyByCertificate() error {
	if chain := c.tls.conn.ConnectionState().PeerCertificates; len(chain) > 0 {
		user, err := c.security.CertificateUser(chain[0])
		if err != nil {
			return err
		}
		c.Principal = principal.User(user)
	}
	c.authDeadline.Store(0)
	c.security.Metrics.Succeeded.Inc()
	return nil
}

func (c *Conn) delayFailure() {
	c.authDeadline.Store(0)
	clock.Sleep(c.srv.stop, c.security.FailureDelay)
}

// expireAuthentication closes the connection if it is still authenticating at its deadline. That is not worth
// a warning: controllers hold silent connections to brokers, in order to notice their death.
func (c *Conn) expireAuthentication(now int64) {
	if deadline := c.authDeadline.Load(); deadline > 0 && now > deadline && !c.dead.Load() {
		c.security.Metrics.TimedOut.Inc()
		c.srv.cfg.Log.Debug("closing a connection that did not authenticate in time", "remote", c.Remote)
		c.kill()
	}
}

// refuseSize rejects a frame whose size is out of range. b begins with the frame.
func (c *Conn) refuseSize(size int32, b []byte) bool {
	switch {
	case c.tls == nil && !c.sawFrame && tlsinfo.LooksLikeTLS(b):
		_ = c.writeConn([]byte(tlsinfo.MismatchAlert))
		return c.rejectFrame("the client uses TLS, and this listener does not; check its security.protocol")
	case size <= c.maxFrame:
		return c.rejectFrame(fmt.Sprintf("frame of %d bytes, too short for a Kafka request", size))
	case c.maxFrame < c.srv.cfg.MaxFrame:
		return c.rejectFrame(fmt.Sprintf(
			"frame of %d bytes before authentication (sasl.server.max.receive.size is %d)", size, c.maxFrame))
	}
	return c.rejectFrame(fmt.Sprintf("frame of %d bytes (socket.request.max.bytes is %d)", size, c.maxFrame))
}
