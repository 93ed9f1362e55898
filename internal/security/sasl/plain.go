package sasl

import (
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"strings"
)

// ErrInvalidPassword does not say whether the user exists.
const ErrInvalidPassword Rejection = "Authentication failed: Invalid username or password"

// Passwords maps user names to passwords.
type Passwords map[string]string

// Match compares in constant time. It compares digests so that the password's length does not show either.
func (p Passwords) Match(user, password string) bool {
	expected, known := p[user]
	a, b := sha256.Sum256([]byte(expected)), sha256.Sum256([]byte(password))
	return subtle.ConstantTimeCompare(a[:], b[:]) == 1 && known && password != ""
}

// Start begins a PLAIN exchange (RFC 4616).
func (p Passwords) Start() Exchange { return PasswordValidator(p.validate).Start() }

func (p Passwords) validate(user, password string) (Identity, error) {
	_, known := p[user]
	switch match := p.Match(user, password); {
	case !known: // The name stays out of the log: it may be a password in the wrong field.
		return Identity{}, fmt.Errorf("%w (unknown user)", ErrInvalidPassword)
	case !match:
		return Identity{}, fmt.Errorf("%w (wrong password for %s)", ErrInvalidPassword, user)
	}
	return Identity{User: user}, nil
}

// PasswordValidator checks a user name and a password, neither of which is empty.
type PasswordValidator func(user, password string) (Identity, error)

// Start begins a PLAIN exchange (RFC 4616).
func (validate PasswordValidator) Start() Exchange { return validate.authenticate }

func (validate PasswordValidator) authenticate(message []byte) ([]byte, *Identity, error) {
	fields := strings.SplitN(string(message), "\x00", 4)
	if len(fields) != 3 {
		return nil, nil, Rejectf("Invalid SASL/PLAIN response: expected 3 tokens, got %d", len(fields))
	}
	authorizationID, user, password := fields[0], fields[1], fields[2]
	switch {
	case user == "":
		return nil, nil, Rejection("Authentication failed: username not specified")
	case password == "":
		return nil, nil, Rejection("Authentication failed: password not specified")
	}
	id, err := validate(user, password)
	switch {
	case err != nil:
		return nil, nil, err
	case authorizationID != "" && authorizationID != user:
		return nil, nil, errAuthorizationID
	}
	return []byte{}, &id, nil
}
