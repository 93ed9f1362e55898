package peer

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/security/tlsinfo"
	"github.com/kalda/kalda/internal/transport"
)

// These errors mean that the two sides of a connection disagree about security. Retrying does not help.
var (
	ErrTLS  = errors.New("TLS handshake failed")
	ErrSASL = errors.New("SASL authentication failed")
)

// SecureNetwork is a Config.Network that also has the client's security settings. Its Dial includes the TLS
// handshake.
type SecureNetwork interface {
	transport.Network
	// Mechanism returns the SASL mechanism with the client's credentials, or nil if the client does not use
	// SASL.
	Mechanism() sasl.Mechanism
	// Rejected is called with each ErrTLS and ErrSASL, so that it can be logged. The callers of a Client retry
	// without logging.
	Rejected(addr string, err error)
}

// Verify opens a new connection and authenticates it. If the client does not use SASL, Verify checks that the
// peer does not require it.
func (c *Client) Verify(ctx context.Context) error {
	return c.runCall(ctx, int16(kmsg.ApiVersions), func() error {
		c.disconnect()
		c.probeSASL = true
		return c.connect(ctx)
	})
}

// mechanism returns the current SASL mechanism, or nil if the client does not use SASL.
func (c *Client) mechanism() sasl.Mechanism {
	if secure, ok := c.cfg.Network.(SecureNetwork); ok {
		return secure.Mechanism()
	}
	return nil
}

// setUp negotiates versions on a new connection, and authenticates it if there is a mechanism.
func (c *conn) setUp(ctx context.Context, mechanism sasl.Mechanism, addr string, probeSASL bool) error {
	if err := c.negotiateVersions(ctx); err != nil {
		// In TLS 1.3, a client learns only from its first read that its certificate was refused.
		if tlsinfo.IsAlert(err) {
			return fmt.Errorf("%w: %w", ErrTLS, tlsinfo.ExplainHandshake(err))
		}
		if IsSecurityError(err) {
			return err
		}
		return fmt.Errorf("negotiating versions: %w", err)
	}
	if mechanism != nil {
		return c.authenticate(ctx, mechanism, addr)
	}
	if _, served := c.versions[int16(kmsg.SASLHandshake)]; served && probeSASL {
		return c.saslHandshake(ctx, "")
	}
	return nil
}

// saslHandshake sends a SaslHandshake request for a mechanism. An empty name is a probe, which succeeds only
// on a listener without SASL.
func (c *conn) saslHandshake(ctx context.Context, mechanism string) error {
	const withoutSASL = "%w: the listener does not use SASL; check the security protocol"
	var resp kmsg.SASLHandshakeResponse
	err := c.call(ctx, &kmsg.SASLHandshakeRequest{Mechanism: mechanism}, &resp)
	switch code := kerr.Code(resp.ErrorCode); {
	case errors.Is(err, ErrUnsupportedVersion), code == kerr.IllegalSaslState && mechanism != "":
		return fmt.Errorf(withoutSASL, ErrSASL)
	case err != nil, code == kerr.None, code == kerr.IllegalSaslState:
		return err
	case mechanism == "":
		return fmt.Errorf("%w: the listener requires SASL with one of %v; check the security protocol",
			ErrSASL, resp.SupportedMechanisms)
	}
	return fmt.Errorf("%w: Client SASL mechanism '%s' not enabled in the server, enabled mechanisms are %v",
		ErrSASL, mechanism, resp.SupportedMechanisms)
}

func (c *conn) authenticate(ctx context.Context, mechanism sasl.Mechanism, addr string) error {
	if err := c.saslHandshake(ctx, mechanism.Name()); err != nil {
		return err
	}
	session, message, err := mechanism.Authenticate(ctx, addr)
	for done := false; err == nil && (!done || len(message) > 0); {
		var resp kmsg.SASLAuthenticateResponse
		sent := time.Now()
		if err := c.call(ctx, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: message}, &resp); err != nil {
			return err
		}
		if ms := min(resp.SessionLifetimeMillis, math.MaxInt32); ms > 0 {
			c.renewAt = sent.Add(time.Duration(ms) * time.Millisecond * renewPercent / 100)
		}
		switch message = nil; {
		case resp.ErrorCode != 0 && resp.ErrorMessage != nil:
			err = errors.New(*resp.ErrorMessage)
		case resp.ErrorCode != 0:
			err = kerr.Code(resp.ErrorCode)
		// A server accepts an expired token within its allowed clock skew, but grants it the shortest possible
		// session.
		case resp.SessionLifetimeMillis == 1:
			err = errors.New("the session ended immediately, because the token has expired by the server's clock")
		case !done:
			done, message, err = session.Challenge(resp.SASLAuthBytes)
		}
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrSASL, err)
	}
	return nil
}

// renewPercent is how much of a SASL session's lifetime passes before the next request renews it.
const renewPercent = 85

// renewSession authenticates again on the same connection (KIP-368), which a server allows even after the
// session has expired. The server refuses a change of principal or mechanism, and a second renewal within one
// second.
func (c *Client) renewSession(ctx context.Context) error {
	mechanism := c.mechanism()
	if mechanism == nil {
		return fmt.Errorf("%w: cannot renew the session, because this node no longer has SASL credentials", ErrSASL)
	}
	c.conn.renewAt = time.Time{} // The new session may never expire.
	return c.conn.authenticate(ctx, mechanism, c.addr)
}

func (c *conn) sessionNeedsRenewal() bool { return !c.renewAt.IsZero() && time.Now().After(c.renewAt) }

// call sends a request of the connection's setup in the highest common version, and decodes the response into
// resp.
func (c *conn) call(ctx context.Context, req kmsg.Request, resp kmsg.Response) error {
	version, err := c.highestVersion(req.Key(), req.MaxVersion())
	if err != nil {
		return err
	}
	req.SetVersion(version)
	resp.SetVersion(version)
	body, err := c.roundTrip(ctx, req, false)
	if err != nil {
		return err
	}
	return DecodeResponse(resp, body)
}

// IsSecurityError reports whether err is an ErrTLS or an ErrSASL.
func IsSecurityError(err error) bool { return errors.Is(err, ErrTLS) || errors.Is(err, ErrSASL) }
