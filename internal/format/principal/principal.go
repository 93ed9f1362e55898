// Package principal defines the identity of a Kafka client, with its text form and the binary form in which
// brokers forward it to the controller (KIP-590).
package principal

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kbin"
)

// UserType is the type of every principal that Kafka's built-in authentication produces.
const UserType = "User"

// Principal is an authenticated identity, such as User:alice.
type Principal struct {
	Type, Name string
	// TokenAuthenticated is set when the client logged in with a delegation token that this principal owns.
	TokenAuthenticated bool
}

// User returns the principal User:name.
func User(name string) Principal { return Principal{Type: UserType, Name: name} }

// Anonymous returns the principal of a client that has not authenticated.
func Anonymous() Principal { return User("ANONYMOUS") }

// Parse reads the form Type:name. The name may contain colons.
func Parse(text string) (p Principal, ok bool) {
	p.Type, p.Name, ok = strings.Cut(text, ":")
	return p, ok
}

// String returns the form Type:name.
func (p Principal) String() string { return p.Type + ":" + p.Name }

// Is reports whether p and q are the same identity, however they were authenticated.
func (p Principal) Is(q Principal) bool { return p.Name == q.Name && p.Type == q.Type }

// Encode returns p as version 0 of Apache's DefaultPrincipalData.
func (p Principal) Encode() []byte {
	b := kbin.AppendInt16(nil, 0)
	b = kbin.AppendCompactString(b, p.Type)
	b = kbin.AppendCompactString(b, p.Name)
	b = kbin.AppendBool(b, p.TokenAuthenticated)
	return append(b, 0) // no tagged fields
}

// Decode reads what Encode writes.
func Decode(b []byte) (p Principal, ok bool) {
	r := kbin.Reader{Src: b}
	version := r.Int16()
	p = Principal{Type: r.CompactString(), Name: r.CompactString(), TokenAuthenticated: r.Bool()}
	for tags := r.Uvarint(); tags > 0 && r.Ok(); tags-- {
		r.Uvarint()
		r.Span(int(r.Uvarint()))
	}
	return p, version == 0 && r.Ok() && len(r.Src) == 0
}
