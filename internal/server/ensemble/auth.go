package ensemble

import (
	"encoding/base64"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/format/jute"
)

// onAuth adds an identity to the connection, for the requests that follow.
func (c *conn) onAuth(h jute.RequestHeader, body []byte) bool {
	var p jute.AuthPacket
	c.rd.dec.Reset(body)
	c.rd.dec.Alias(false)
	if p.Decode(&c.rd.dec); c.rd.dec.Err() != nil {
		c.closeReason = "an authentication packet that is malformed"
		return false
	}
	proved, ok := c.s.Authenticate(&p)
	if !ok {
		c.s.metrics.AuthFailed.Inc()
		c.closeReason = "authentication failed for scheme " + printable(p.Scheme)
		c.reply(h.Xid, 0, jute.AuthFailed, nil)
		return false
	}
	ids := slices.Clone(c.identities())
	for _, id := range proved {
		if !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	if len(ids) > c.s.opts.maxIDs {
		c.closeReason = "more identities than kalda.maxIdentitiesPerConnection allows"
		c.reply(h.Xid, 0, jute.AuthFailed, nil)
		return false
	}
	c.auth.Store(&ids)
	c.reply(h.Xid, 0, jute.OK, nil)
	return true
}

// Authenticate gives the identities a packet proves; none for schemes that need no packet. Who may do
// everything is somebody as well: "auth" in an ACL stands for that one.
func (s *Server) Authenticate(p *jute.AuthPacket) (ids []jute.ID, ok bool) {
	switch p.Scheme {
	case "ip":
		return nil, true
	case "digest":
		if !s.opts.digestScheme || p.Auth == nil { // a null isn't an empty one: Apache refuses it
			return nil, false
		}
		digest := digestOf(string(p.Auth), s.opts.digestAlg)
		if digest == s.opts.superDigest {
			ids = append(ids, jute.ID{Scheme: "super"})
		}
		return append(ids, jute.ID{Scheme: "digest", ID: digest}), true
	}
	return nil, false
}

// digestOf is the id of user:password in ACLs: user:base64(hash(user:password)).
func digestOf(secret, alg string) string {
	user, _, _ := strings.Cut(secret, ":")
	h := zoocfg.NewDigest(alg)
	h.Write([]byte(secret))
	return user + ":" + base64.StdEncoding.EncodeToString(h.Sum(nil))
}

// onSASL refuses: no login context is configured here. It is the one error reply with a body, a null token.
func (c *conn) onSASL(h jute.RequestHeader) bool {
	c.closeReason = "SASL is not configured"
	c.s.metrics.AuthFailed.Inc()
	c.reply(h.Xid, 0, jute.AuthFailed, jute.AppendNull(nil))
	return false
}

// printable keeps what a client sends from making the log unreadable.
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
