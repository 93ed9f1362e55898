package zkauth

import (
	"cmp"
	"crypto/md5"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"strings"
)

// This file implements the SASL mechanism DIGEST-MD5 (RFC 2831) with qop=auth. The mechanism is obsolete,
// but it is the only one for passwords that ZooKeeper has.

// firstUse is the nonce count. Every exchange has a fresh nonce.
const firstUse = "00000001"

var errExchangeOver = errors.New("unexpected token after the end of the DIGEST-MD5 exchange")

// Service identifies what a DIGEST-MD5 exchange logs in to. Both sides must agree on it.
type Service struct{ Protocol, Server string }

func (s Service) uri() string { return s.Protocol + "/" + s.Server }

// digestServer is the server's side of one DIGEST-MD5 exchange.
type digestServer struct {
	service   Service
	passwords map[string]string
	nonce     string
	steps     int
	user      string
}

// newDigestServer starts an exchange that accepts the given users.
func newDigestServer(service Service, passwords map[string]string) *digestServer {
	return &digestServer{service: service, passwords: passwords, nonce: rand.Text()}
}

// Principal returns the user once the exchange has succeeded. An authorization id is ignored.
func (s *digestServer) Principal() string { return s.user }

// Step answers one token of the client. The challenge that comes with done must still be sent.
func (s *digestServer) Step(token []byte) (challenge []byte, done bool, err error) {
	switch s.steps++; {
	case s.steps == 1 && len(token) > 0:
		return nil, false, errors.New("the client uses a SASL mechanism other than this server's DIGEST-MD5")
	case s.steps == 1:
		return fmt.Appendf(nil, `realm=%s,nonce=%s,qop="auth",charset=utf-8,algorithm=md5-sess`,
			quote(s.service.Server), quote(s.nonce)), false, nil
	case s.steps > 2:
		return nil, false, errExchangeOver
	}
	d, err := parseDirectives(token)
	switch {
	case err != nil:
		return nil, false, err
	case d["nonce"] != s.nonce || d["nc"] != firstUse || d["cnonce"] == "":
		return nil, false, errors.New("the nonce of the DIGEST-MD5 response does not match the challenge")
	case cmp.Or(d["qop"], "auth") != "auth":
		return nil, false, errors.New("the client requires a SASL security layer; only qop=auth is supported")
	case !strings.EqualFold(d["digest-uri"], s.service.uri()):
		return nil, false, fmt.Errorf("the DIGEST-MD5 response is not for %s", s.service.uri())
	}
	password, known := s.passwords[d["username"]]
	switch matches := equal(d["response"], d.digest("AUTHENTICATE", password)); {
	case !known: // The name is not quoted: it may be a password typed in the wrong place.
		return nil, false, errors.New("unknown user")
	case !matches:
		return nil, false, fmt.Errorf("wrong password for user %s", d["username"])
	}
	s.user = d["username"]
	return []byte("rspauth=" + d.digest("", password)), true, nil
}

// digestClient is the client's side of one DIGEST-MD5 exchange.
type digestClient struct {
	response directives
	password string
	steps    int
}

// newDigestClient starts an exchange.
func newDigestClient(service Service, user, password string) *digestClient {
	response := directives{"username": user, "cnonce": rand.Text(), "digest-uri": service.uri()}
	return &digestClient{response: response, password: password}
}

// Step answers one token of the server. The first call takes nil.
func (c *digestClient) Step(token []byte) (response []byte, done bool, err error) {
	challenge, err := parseDirectives(token)
	d := c.response
	switch c.steps++; {
	case err != nil || c.steps == 1:
		return nil, false, err
	case c.steps == 2 && challenge["nonce"] == "":
		return nil, false, errors.New("the server's DIGEST-MD5 challenge has no nonce")
	case c.steps == 2:
		d["realm"], d["nonce"] = challenge["realm"], challenge["nonce"]
		var text strings.Builder
		text.WriteString("charset=utf-8,qop=auth,nc=" + firstUse + ",response=" + d.digest("AUTHENTICATE",
			c.password))
		for _, name := range []string{"username", "realm", "nonce", "cnonce", "digest-uri"} {
			text.WriteString("," + name + "=" + quote(d[name]))
		}
		return []byte(text.String()), false, nil
	case c.steps > 3:
		return nil, false, errExchangeOver
	case !equal(challenge["rspauth"], d.digest("", c.password)):
		return nil, false, errors.New("the server did not prove that it knows the password")
	}
	return nil, true, nil
}

// digest computes response-value (RFC 2831, section 2.1.2.1). The server's proof has an empty method.
func (d directives) digest(method, password string) string {
	hash := func(parts ...string) string {
		sum := md5.Sum([]byte(strings.Join(parts, ":"))) //nolint:gosec // the mechanism prescribes it
		return string(sum[:])
	}
	hexHash := func(parts ...string) string { return fmt.Sprintf("%x", hash(parts...)) }
	a1 := []string{hash(latin1(d["username"]), latin1(d["realm"]), latin1(password)), d["nonce"], d["cnonce"]}
	if id, ok := d["authzid"]; ok {
		a1 = append(a1, id)
	}
	return hexHash(hexHash(a1...), d["nonce"], firstUse, d["cnonce"], "auth", hexHash(method, d["digest-uri"]))
}

// latin1 converts text to ISO 8859-1 if all of it fits, as the RFC requires before hashing.
func latin1(text string) string {
	b := make([]byte, 0, len(text))
	for _, r := range text {
		if r > 0xff {
			return text
		}
		b = append(b, byte(r))
	}
	return string(b)
}

func equal(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }
