package zkauth

import (
	"strings"
	"testing"
)

// The example of RFC 2831, section 4.
const rfcResponse = `charset=utf-8,username="chris",realm="elwood.innosoft.com",nonce="OA6MG9tEQGm2hh",nc=00000001,` +
	`cnonce="OA6MHXh6VqTrRk",digest-uri="imap/elwood.innosoft.com",response=d388dad90d4bbd760a152321f2143af7,qop=auth`

var rfcService = Service{"imap", "elwood.innosoft.com"}

func rfcServer() *digestServer {
	return &digestServer{service: rfcService, passwords: map[string]string{"chris": "secret"}, nonce: "OA6MG9tEQGm2hh", steps: 1}
}

func TestDigestServer(t *testing.T) {
	s := rfcServer()
	proof, done, err := s.Step([]byte(rfcResponse))
	if string(proof) != "rspauth=ea40f60335c427b5527b84dbabcdfffd" || !done || s.Principal() != "chris" {
		t.Fatalf("Step() = %s, %v, %v for the user %q; want the RFC's proof for chris",
			proof, done, err, s.Principal())
	}
	for old, changed := range map[string]string{
		"chris": "eve", "d388": "0388", "OA6MG9": "other", "00000001": "00000002", "imap": "smtp",
		"qop=auth": "qop=auth-conf", "charset": "username", "charset=utf-8": "authzid=root",
	} {
		s := rfcServer()
		if _, _, err := s.Step([]byte(strings.Replace(rfcResponse, old, changed, 1))); err == nil {
			t.Errorf("accepted with %s", changed)
		}
		if _, done, _ := s.Step([]byte(rfcResponse)); done || s.Principal() != "" {
			t.Error("a failed exchange allows another attempt")
		}
	}
}

func TestDigestClient(t *testing.T) {
	for _, c := range []struct {
		user, password, garble string
		want                   bool
	}{{`a"\,é`, "pä", "", true}, {`a"\,é`, "pä", "0", false}, {`a"\,é`, "x", "", false}, {"unknown", "", "", false}} {
		server, client := newDigestServer(rfcService, map[string]string{`a"\,é`: "pä"}), newDigestClient(rfcService, c.user, c.password)
		var token []byte
		for range 2 {
			token, _, _ = client.Step(token)
			token, _, _ = server.Step(token)
		}
		if _, done, err := client.Step(append(token, c.garble...)); done != c.want {
			t.Errorf("%+v: the last Step() = done %v, %v; want done %v", c, done, err, c.want)
		}
	}
}

func FuzzDigestServer(f *testing.F) {
	f.Add(rfcResponse)
	f.Add(`a="\`)
	f.Fuzz(func(t *testing.T, token string) {
		s := rfcServer()
		s.passwords["chris"] = "another"
		if _, done, err := s.Step([]byte(token)); done || err == nil {
			t.Error("accepted without the password")
		}
	})
}
