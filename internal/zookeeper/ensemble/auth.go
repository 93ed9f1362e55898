package ensemble

import (
	"crypto/subtle"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/config/zksetting"
	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/security/zkauth"
)

// maxUnauthenticatedFrame allows for the largest Kerberos ticket.
const maxUnauthenticatedFrame = 64 << 10

// updateAdmission lifts the limits of size and time once a session has the identity that the server requires.
func (c *conn) updateAdmission() {
	if !c.admitted && c.session != 0 && c.s.security.Clients.Admits(c.identities()) {
		c.admitted, c.maxFrame = true, c.s.opts.maxFrame
		_ = c.nc.SetReadDeadline(time.Time{})
	}
}

func (c *conn) rejectUnauthenticated(h jute.RequestHeader) bool {
	c.s.metrics.AuthFailed.Inc()
	c.closeReason = "it has not authenticated with " + strings.Join(c.s.security.Clients.Required, " or ")
	c.reply(h, 0, jute.SessionClosedRequireSASLAuth, nil)
	return false
}

// maxIdentityBytes bounds the identities of one connection, which travel to the leader with each write.
const maxIdentityBytes = 1 << 20

func identityBytes(ids []jute.ID) (size int) {
	for _, id := range ids {
		size += len(id.Scheme) + len(id.ID)
	}
	return size
}

// addIdentities reports false, and adds none, if the connection would have too many.
func (c *conn) addIdentities(proved []jute.ID) bool {
	ids := slices.Clone(c.identities())
	for _, id := range proved {
		if !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	if len(ids) > c.s.opts.maxIDs {
		c.closeReason = "it has more identities than kalda.maxIdentitiesPerConnection allows"
		return false
	}
	if identityBytes(ids) > maxIdentityBytes {
		c.closeReason = "its identities exceed 1 MiB"
		return false
	}
	c.auth.Store(&ids)
	c.updateAdmission()
	return true
}

// CertificateIdentities returns the identities of a verified certificate, which may be nil.
func (s *Server) CertificateIdentities(cert *x509.Certificate) []jute.ID {
	return s.security.Clients.CertificateIdentities(cert)
}

// onAuth adds an identity to the connection, for the requests that follow.
func (c *conn) onAuth(h jute.RequestHeader, body []byte) bool {
	var p jute.AuthPacket
	c.reader.dec.Reset(body)
	c.reader.dec.Alias(false)
	p.Decode(&c.reader.dec)
	if c.reader.dec.Err() != nil {
		c.closeReason = "its authentication packet is malformed"
		return false
	}
	proved, ok := c.s.Authenticate(&p)
	switch {
	case p.Scheme == "x509": // The TLS handshake has added the identity already.
		ok = slices.ContainsFunc(c.identities(), func(id jute.ID) bool { return id.Scheme == p.Scheme })
	case p.Scheme == "ensemble" && c.s.zoo.HasScheme(p.Scheme):
		if ok = c.s.isEnsembleName(string(p.Auth)); !ok {
			c.closeReason = "ensembleAuthName does not include the name that the client expects: " + printable(string(p.Auth))
			return false // without a reply, so that it tries its next server
		}
	}
	if !ok {
		c.s.metrics.AuthFailed.Inc()
		c.closeReason = "authentication failed for scheme " + printable(p.Scheme)
		c.reply(h, 0, jute.AuthFailed, nil)
		return false
	}
	if !c.addIdentities(proved) {
		c.reply(h, 0, jute.AuthFailed, nil)
		return false
	}
	c.reply(h, 0, jute.OK, nil)
	return true
}

// Authenticate returns the identities that a packet proves, which are none for schemes that need no packet.
// The super user also gets its digest identity, which is what "auth" in an ACL then stands for.
func (s *Server) Authenticate(p *jute.AuthPacket) (ids []jute.ID, ok bool) {
	switch p.Scheme {
	case "ip":
		return nil, true
	case "digest":
		if !s.opts.digestScheme || p.Auth == nil { // Apache refuses null credentials, but not empty ones.
			return nil, false
		}
		digest := digestOf(string(p.Auth), s.opts.digestAlg)
		if subtle.ConstantTimeCompare([]byte(digest), []byte(s.opts.superDigest)) == 1 {
			ids = append(ids, jute.ID{Scheme: "super"})
		}
		return append(ids, jute.ID{Scheme: "digest", ID: digest}), true
	}
	return nil, false
}

// digestOf returns the id of user:password in ACLs, which is user:base64(hash(user:password)). The user name
// is made valid UTF-8, or the ACL would change when another server or a restart decodes it.
func digestOf(secret, alg string) string {
	user, _, _ := strings.Cut(secret, ":")
	h := zoocfg.NewDigest(alg)
	h.Write([]byte(secret))
	return jute.RepairText([]byte(user)) + ":" + base64.StdEncoding.EncodeToString(h.Sum(nil))
}

// isEnsembleName checks the name with which a client guards against reaching the wrong ensemble.
func (s *Server) isEnsembleName(name string) bool {
	switch names := s.zoo.List(zksetting.EnsembleAuthName); {
	case name == "" || len(names) == 0:
		s.metrics.EnsembleAuth.Inc()
	case slices.Contains(names, name):
		s.metrics.EnsembleMatched.Inc()
	default:
		s.metrics.EnsembleRefused.Inc()
		return false
	}
	return true
}

// onSASL answers one token. Its error reply is the only one with a body, a null token.
func (c *conn) onSASL(h jute.RequestHeader, body []byte) bool {
	challenge, err := c.stepSASL(body)
	code := jute.OK
	if err != nil {
		c.s.metrics.AuthFailed.Inc()
		switch {
		case slices.Contains(c.s.security.Clients.Required, "sasl"):
			code = jute.SessionClosedRequireSASLAuth
		case c.s.zoo.Bool(zksetting.AllowSASLFailedClients):
			c.s.limitedLog.Warn("keeping a client whose SASL authentication failed", "remote", c.remote, "error", err)
		default:
			code = jute.AuthFailed
		}
		if code != jute.OK {
			c.closeReason = "SASL authentication failed: " + err.Error()
		}
	}
	c.reply(h, 0, code, jute.AppendBuffer(nil, challenge))
	return code == jute.OK
}

// stepSASL advances the connection's one exchange: after a failure, the client must connect again.
func (c *conn) stepSASL(body []byte) (challenge []byte, err error) {
	clients := &c.s.security.Clients
	d := jute.NewDecoder(body, maxUnauthenticatedFrame)
	token := d.Buffer()
	switch {
	case clients.SASL == nil:
		return nil, errors.New("the client uses SASL, but this server has no JAAS section Server")
	case d.Err() != nil:
		return nil, d.Err()
	case c.sasl == nil:
		c.sasl = clients.SASL.Current().Start(zkauth.ClientService())
	}
	challenge, done, err := c.sasl.Step(token)
	if done && !c.addIdentities(clients.SASLIdentities(c.sasl.Principal())) {
		return nil, errors.New(c.closeReason)
	}
	return challenge, err
}

// printable shortens text from a client and replaces its control characters, so that it is safe to log.
func printable(s string) string {
	if len(s) > 40 {
		s = s[:40] + "..."
	}
	return strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f {
			return '?'
		}
		return r
	}, s)
}
