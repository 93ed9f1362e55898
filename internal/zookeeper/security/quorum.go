package security

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/config/zksetting"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/security/jaas"
	"github.com/kalda/kalda/internal/security/kerberos"
	"github.com/kalda/kalda/internal/security/tlsinfo"
	"github.com/kalda/kalda/internal/security/zkauth"
)

// Quorum protects the election and quorum ports. A connection starts with TLS, then on an election port
// comes the dialer's hello, and then SASL. The zero value is plaintext without authentication.
//
// The caller sets each connection's deadline.
type Quorum struct {
	TLS *TLS // nil if TLS is not accepted

	dialTLS, requireTLS bool
	learner             *jaas.Reloading[zkauth.Client] // nil if this server does not log in
	server              *jaas.Reloading[zkauth.Server] // nil if it does not check logins
	requireSASL         bool
	servicePrincipal    kerberos.Name
	canonicalize        bool
}

// ErrSilent is the error for an accepted connection that sends nothing, such as a health check.
var ErrSilent = errors.New("the other side sent nothing")

var (
	errPeerUsesTLS  = errors.New("the other server uses TLS, but sslQuorum is off here")
	errPeerUsesSASL = errors.New("the other server uses SASL, but quorum.auth.enableSasl or quorum.auth.learnerRequireSasl is off here")
)

func (l *loader) loadQuorum(q *Quorum) (err error) {
	z := l.z
	if z.Standalone {
		return nil
	}
	*q = Quorum{
		dialTLS:          z.Bool(zksetting.SSLQuorum),
		requireTLS:       z.Bool(zksetting.SSLQuorum) && !z.Bool(zksetting.PortUnification),
		requireSASL:      z.Bool(zksetting.QuorumAuthServerRequireSASL),
		canonicalize:     z.Bool(zksetting.KerberosCanonicalizeHostNames),
		servicePrincipal: kerberos.ParseName(z.Text(zksetting.QuorumAuthKerberosServicePrincipal)),
	}
	if q.dialTLS || z.Bool(zksetting.PortUnification) {
		q.TLS, err = l.loadTLS("ssl.quorum.",
			zksetting.SSLQuorumAllowReverseDNSLookup, zksetting.SSLQuorumClientHostnameVerification)
		if err != nil {
			return err
		}
		if err := q.TLS.provider.CheckBetweenNodes(); err != nil && q.dialTLS && len(z.Servers) > 1 {
			return fmt.Errorf("ssl.quorum.*: %w", err)
		}
		if q.dialTLS && len(z.Servers) > 1 {
			q.TLS.guardRenewals(z)
		}
	}
	if section := z.Text(zksetting.QuorumAuthServerSASLLoginContext); z.Bool(zksetting.QuorumAuthEnableSASL) {
		if q.server, err = jaas.NewReloading(z.Properties, section, l.log, zkauth.NewServer); err != nil {
			return fmt.Errorf("JAAS section %s: %w", section, err)
		}
	}
	if z.Bool(zksetting.QuorumAuthLearnerRequireSASL) {
		section := z.Text(zksetting.QuorumAuthLearnerSASLLoginContext)
		if q.learner, err = jaas.NewReloading(z.Properties, section, l.log, zkauth.NewClient); err != nil {
			return fmt.Errorf("JAAS section %s: %w", section, err)
		}
	}
	return nil
}

// CheckForUnexpectedHandshake peeks at the next message. It returns an error if that belongs to a TLS or SASL
// handshake, which this server is not expecting. Read errors are left for the next read, except for TLS
// alerts.
func CheckForUnexpectedHandshake(c *PeekConn) error {
	switch first, err := c.Peek(4); {
	case tlsinfo.IsAlert(err):
		return tlsinfo.ExplainHandshake(err)
	case tlsinfo.LooksLikeTLS(first):
		return errPeerUsesTLS
	case string(first) == jute.QuorumAuthMagic[:4]:
		return errPeerUsesSASL
	}
	return nil
}

// Connect secures a connection that this server has opened to addr. hello is nil on the quorum port.
func (q *Quorum) Connect(ctx context.Context, nc net.Conn, addr string, hello []byte) (*PeekConn, error) {
	var err error
	host, _, _ := net.SplitHostPort(addr)
	if q.dialTLS {
		if nc, err = q.TLS.connect(ctx, nc, host); err != nil {
			return nil, err
		}
	}
	c := &PeekConn{Conn: nc}
	if hello != nil {
		_, err = c.Write(hello)
	}
	if err == nil && q.learner != nil {
		if err = q.logIn(ctx, c, host); err != nil {
			return nil, fmt.Errorf("SASL authentication failed: %w", err)
		}
	}
	return c, err
}

func (q *Quorum) kerberosHost(ctx context.Context, host string) string {
	if q.canonicalize {
		return zkauth.CanonicalHost(ctx, host)
	}
	return host
}

// logIn is the dialer's side of SASL. Both sides must be satisfied, so that it authenticates the server too.
func (q *Quorum) logIn(ctx context.Context, c *PeekConn, host string) error {
	exchange := q.learner.Current().Start(zkauth.QuorumService(), func() kerberos.Name {
		name := q.servicePrincipal
		if name.Host == "_HOST" {
			name.Host = q.kerberosHost(ctx, host)
		}
		return name
	})
	token, done, err := exchange.Step(nil)
	for err == nil {
		var reply jute.QuorumAuthPacket
		if reply, err = sendToken(c, token); err != nil {
			return err
		}
		if done && reply.Status == jute.QuorumAuthSuccess {
			return nil
		}
		token, done, err = exchange.Step(reply.Token)
		if done && len(token) == 0 && reply.Status == jute.QuorumAuthSuccess {
			return nil
		}
	}
	return err
}

func sendToken(c *PeekConn, token []byte) (reply jute.QuorumAuthPacket, err error) {
	_, _ = c.Write(jute.QuorumAuthPacket{Token: token}.Append(nil)) // The read tells more about a failure.
	if err := CheckForUnexpectedHandshake(c); err != nil && !errors.Is(err, errPeerUsesSASL) {
		return reply, err
	}
	switch reply, err = jute.ReadQuorumAuthPacket(c); {
	case err != nil:
		return reply, fmt.Errorf("no answer; is quorum.auth.enableSasl set on the other server? %w", err)
	case reply.Status == jute.QuorumAuthError:
		return reply, errors.New("the other server rejected the credentials")
	}
	return reply, nil
}

// AcceptTLS starts TLS on an accepted connection if the dialer does. members are the ensemble's hosts.
func (q *Quorum) AcceptTLS(ctx context.Context, nc net.Conn, members []string) (*PeekConn, error) {
	c := &PeekConn{Conn: nc}
	first, err := c.Peek(4)
	switch secure := tlsinfo.LooksLikeTLS(first); {
	case err != nil:
		return nil, ErrSilent
	case !secure && !q.requireTLS:
		return c, nil
	case !secure:
		sendLast(c, []byte(tlsinfo.MismatchAlert))
		return nil, errors.New("the other side does not use TLS, but sslQuorum requires it")
	case q.TLS == nil:
		sendLast(c, []byte(tlsinfo.MismatchAlert))
		return nil, errPeerUsesTLS
	}
	secured, err := q.TLS.Accept(ctx, c, members...)
	if err != nil {
		sendLast(c, nil)
		return nil, err
	}
	return &PeekConn{Conn: secured}, nil
}

// sendLast sends a refusal and discards input for a moment. Closing with unread input resets the connection,
// and the peer might never see the reason.
func sendLast(c *PeekConn, refusal []byte) {
	_, _ = c.Write(refusal)
	_ = c.CloseWrite()
	_ = c.SetReadDeadline(time.Now().Add(time.Second))
	_, _ = io.CopyN(io.Discard, c, 64<<10)
}

// optionalSASLWait is how long a server that does not require SASL waits for a login. On an election port, a
// dialer without SASL may have nothing to say.
const optionalSASLWait = time.Second

// SASLOptional reports whether a dialer may or may not log in.
func (q *Quorum) SASLOptional() bool { return q.server != nil && !q.requireSASL }

// AcceptSASL checks the dialer's login, which must be over by the deadline.
func (q *Quorum) AcceptSASL(ctx context.Context, c *PeekConn, members []string, deadline time.Time) error {
	if q.server == nil {
		return nil
	}
	if !q.requireSASL {
		_ = c.SetReadDeadline(time.Now().Add(optionalSASLWait))
	}
	first, _ := c.Peek(len(jute.QuorumAuthMagic))
	_ = c.SetReadDeadline(deadline)
	var err error
	if string(first) == jute.QuorumAuthMagic {
		err = q.checkLogin(ctx, c, members)
	} else if q.requireSASL {
		err = errors.New("the other side does not log in, but quorum.auth.serverRequireSasl is set")
	}
	if err != nil {
		// A dialer gives up after a failed login, so this connection is over even if SASL is optional.
		sendLast(c, jute.QuorumAuthPacket{Status: jute.QuorumAuthError}.Append(nil))
		return fmt.Errorf("SASL authentication failed: %w", err)
	}
	return nil
}

func (q *Quorum) checkLogin(ctx context.Context, c *PeekConn, members []string) error {
	server := q.server.Current()
	exchange := server.Start(zkauth.QuorumService())
	for {
		packet, err := jute.ReadQuorumAuthPacket(c)
		if err != nil {
			return err
		}
		challenge, done, err := exchange.Step(packet.Token)
		reply := jute.QuorumAuthPacket{Token: challenge}
		if done {
			reply.Status = jute.QuorumAuthSuccess
		}
		if done && server.Kerberos != nil {
			err = q.authorize(ctx, exchange.Principal(), members)
		}
		if err != nil {
			return err
		}
		if _, err := c.Write(reply.Append(nil)); err != nil || done {
			return err
		}
	}
}

// authorize admits only Kerberos principals of the members' hosts. Every user of the realm can get a ticket,
// so a principal without a host must be refused too (CVE-2023-44981).
func (q *Quorum) authorize(ctx context.Context, principal string, members []string) error {
	host := kerberos.ParseName(principal).Host
	isHost := func(member string) bool { return strings.EqualFold(host, q.kerberosHost(ctx, member)) }
	if host == "" || !slices.ContainsFunc(members, isHost) {
		return fmt.Errorf("the host of principal %s is not in a server.N line", principal)
	}
	return nil
}
