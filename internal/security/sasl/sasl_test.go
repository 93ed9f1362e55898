package sasl

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"strings"
	"testing"
)

// The example of RFC 7677.
const (
	clientNonce = "rOprNGfwEbeRWgbNEkqO"
	serverNonce = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
	clientFirst = "n,,n=user,r=" + clientNonce
	serverFirst = "r=" + clientNonce + serverNonce + ",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096"
	clientFinal = "c=biws,r=" + clientNonce + serverNonce + ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
	serverFinal = "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="
)

func exampleScram() Scram {
	s := Scram{Hash: sha256.New}
	salt, _ := base64.StdEncoding.DecodeString("W22ZaJ0SNY7soEsUEjb6gQ==")
	credential, _ := s.derive("pencil", salt, 4096)
	s.User = func(name string) *Credential { return map[string]*Credential{"user": credential}[name] }
	s.Token = func(string) ([]string, Identity, error) { return []string{""}, Identity{}, errors.New("no tokens") }
	return s
}

func TestScramFollowsRFC7677(t *testing.T) {
	x := &scramExchange{Scram: exampleScram(), nonce: serverNonce}
	if reply, id, err := x.step([]byte(clientFirst)); string(reply) != serverFirst || id != nil {
		t.Fatalf("step(clientFirst) = %q, %v, %v; want %q and no identity yet", reply, id, err, serverFirst)
	}
	if reply, id, err := x.step([]byte(clientFinal)); string(reply) != serverFinal || id.User != "user" {
		t.Fatalf(`step(clientFinal) = %q, %v, %v; want %q and the user "user"`, reply, id, err, serverFinal)
	}
}

func TestScramChecksTheSignedFields(t *testing.T) {
	s := exampleScram()
	salted, _ := pbkdf2.Key(sha256.New, "pencil", s.User("user").Salt, 4096, sha256.Size)
	for signed, valid := range map[string]bool{
		"c=biws,r=" + clientNonce + clientNonce + serverNonce: true, // librdkafka before 2.6.1
		"c=biws,r=" + clientNonce + "another":                 false,
		"c=eSws,r=" + clientNonce + serverNonce:               false,
	} {
		x := &scramExchange{Scram: s, nonce: serverNonce}
		_, _, _ = x.step([]byte(clientFirst))
		proof := s.mac(salted, "Client Key")
		subtle.XORBytes(proof, proof, s.mac(s.digest(proof), x.transcript+","+signed))
		if _, id, err := x.step([]byte(signed + ",p=" + encode(proof))); (id != nil) != valid {
			t.Errorf("step(%q) = %v, %v; want an identity: %t", signed, id, err, valid)
		}
	}
}

func TestFirstMessages(t *testing.T) {
	plain, scram := Passwords{"user": "pencil"}.Start, exampleScram().Start
	bearer := TokenValidator(func(token string) (Identity, error) { return Identity{User: token}, nil }).Start
	for _, c := range []struct {
		start         func() Exchange
		message, want string
	}{
		{plain, "user\x00user\x00pencil", ""},
		{plain, "root\x00user\x00pencil", "authorization id"},
		{plain, "\x00user\x00pencil2", "Invalid username or password"},
		{plain, "\x00pencil\x00user", "Invalid username or password"},
		{plain, "\x00nobody\x00", "password not specified"},
		{plain, "\x00\x00pencil", "username not specified"},
		{plain, "\x00user\x00pencil\x00", "expected 3 tokens, got 4"},
		{scram, "n,a=user,n=user,r=x,other=1", ""},
		{scram, "n,a=root,n=user,r=x", "authorization id"},
		{scram, "n,,n=us=er,r=x", "malformed"},
		{scram, "p=tls-unique,,n=user,r=x", "malformed"},
		{scram, "n,,n=user,r=x,tokenauth=true", "no tokens"},
		{bearer, "n,a=a=3D2C=2C,\x01auth=bearer a=2C,\x01trace=1\x01\x01", ""},
		{bearer, "n,a=root,\x01auth=Bearer user\x01\x01", "authorization id"},
		{bearer, "n,,\x01auth=Basic pencil\x01\x01", "malformed"},
		{bearer, "n,,\x01auth=Bearer a\x01auth=Bearer b\x01\x01", "malformed"},
	} {
		_, _, err := c.start()([]byte(c.message))
		if (err == nil) != (c.want == "") ||
			err != nil && (!strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "pencil")) {
			t.Errorf("%q: got %v, want %q", c.message, err, c.want)
		}
	}
}

// Without the secrets no messages authenticate, not even those of an earlier login.
func FuzzExchanges(f *testing.F) {
	f.Add([]byte(clientFirst), []byte(clientFinal))
	f.Add([]byte("n,,\x01auth=Bearer x\x01\x01"), []byte{1})
	f.Add([]byte("\x00user\x00"), []byte("\x00user\x00x"))
	refuse := TokenValidator(func(string) (Identity, error) { return Identity{}, errors.New("invalid") })
	mechanisms := []func() Exchange{exampleScram().Start, refuse.Start, Passwords{"user": ""}.Start}
	f.Fuzz(func(t *testing.T, first, second []byte) {
		for _, start := range mechanisms {
			exchange := start()
			_, id, err := exchange(first)
			if id == nil && err == nil {
				_, id, err = exchange(second)
			}
			if id != nil || err == nil {
				t.Errorf("got %v, %v", id, err)
			}
		}
	})
}
