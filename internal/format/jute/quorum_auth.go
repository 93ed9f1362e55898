package jute

import (
	"errors"
	"fmt"
	"io"
)

// QuorumAuthMagic starts every packet of the SASL exchange between two servers.
const QuorumAuthMagic = "\x5f\x24\x35\x01\x35\x01\xed\xcc"

// maxQuorumAuthToken allows for the largest ticket that Active Directory issues.
const maxQuorumAuthToken = 64 << 10

// QuorumAuthStatus is the state of that exchange.
type QuorumAuthStatus int32

// Only the server that accepted the connection sends another status than QuorumAuthInProgress.
const (
	QuorumAuthInProgress QuorumAuthStatus = 0
	QuorumAuthSuccess    QuorumAuthStatus = 1
	QuorumAuthError      QuorumAuthStatus = -1
)

// QuorumAuthPacket carries one SASL token between servers.
type QuorumAuthPacket struct {
	Status QuorumAuthStatus
	Token  []byte
}

// Append adds the packet. A nil token is sent as an empty one, because Java fails on null.
func (p QuorumAuthPacket) Append(dst []byte) []byte {
	dst = AppendInt(append(dst, QuorumAuthMagic...), int32(p.Status))
	return append(AppendInt(dst, int32(len(p.Token))), p.Token...)
}

// ReadQuorumAuthPacket reads exactly one packet.
func ReadQuorumAuthPacket(r io.Reader) (p QuorumAuthPacket, err error) {
	var header [len(QuorumAuthMagic) + 8]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return p, err
	}
	if string(header[:len(QuorumAuthMagic)]) != QuorumAuthMagic {
		return p, errors.New("not a SASL packet")
	}
	d := NewDecoder(header[len(QuorumAuthMagic):], 0)
	status, size := d.Int(), d.Int()
	if size < -1 || size > maxQuorumAuthToken {
		return p, fmt.Errorf("invalid SASL token size of %d bytes: %w", size, ErrMalformed)
	}
	p = QuorumAuthPacket{Status: QuorumAuthStatus(status), Token: make([]byte, max(0, size))}
	_, err = io.ReadFull(r, p.Token)
	return p, err
}
