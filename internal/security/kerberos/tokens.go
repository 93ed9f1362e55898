package kerberos

import (
	"bytes"
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/jcmturner/gokrb5/v8/asn1tools"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/types"
)

// A context token (RFC 4121, section 4.1) starts with the mechanism's OID and the message's type.
const (
	mechanismOID = "\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02"
	apReqPrefix  = mechanismOID + "\x01\x00"
	apRepPrefix  = mechanismOID + "\x02\x00"
)

// The authenticator's checksum field (RFC 4121, section 4.1.1) holds channel bindings and then the flags.
const (
	bindingsSize   = 16
	gssFlagsOffset = 4 + bindingsSize
	gssChecksumLen = gssFlagsOffset + 4
)

const (
	flagSentByAcceptor = 1
	flagAcceptorSubkey = 4
	noSecurityLayer    = 1
)

var errExchangeOver = errors.New("unexpected token after the end of the GSSAPI exchange")

func encodeContextToken(prefix string, message []byte) []byte {
	return asn1tools.AddASNAppTag(append([]byte(prefix), message...), 0)
}

func decodeContextToken(prefix string, token []byte) ([]byte, error) {
	var outer asn1.RawValue
	_, err := asn1.Unmarshal(token, &outer)
	message, ok := bytes.CutPrefix(outer.Bytes, []byte(prefix))
	if err != nil || outer.Class != asn1.ClassApplication || !ok {
		return nil, errors.New("the peer did not send a Kerberos token; it may use another SASL mechanism")
	}
	return message, nil
}

// securityContext signs and verifies the one message in each direction that agrees on the security layer.
type securityContext struct {
	key      types.EncryptionKey
	flags    byte
	sequence uint32
}

func sealUsage(flags byte) uint32 {
	if flags&flagSentByAcceptor != 0 {
		return keyusage.GSSAPI_ACCEPTOR_SEAL
	}
	return keyusage.GSSAPI_INITIATOR_SEAL
}

func checkSessionKeyType(key types.EncryptionKey) error {
	if !slices.Contains(aesTypes(), key.KeyType) {
		return fmt.Errorf("session keys of encryption type %d are not supported; enable AES on the KDC",
			key.KeyType)
	}
	return nil
}

// wrapLayerChoice offers or selects authentication only.
func (c *securityContext) wrapLayerChoice() ([]byte, error) {
	t := gssapi.WrapToken{
		Flags: c.flags, SndSeqNum: uint64(c.sequence), Payload: []byte{noSecurityLayer, 0, 0, 0},
	}
	if err := t.SetCheckSum(c.key, sealUsage(c.flags)); err != nil {
		return nil, err
	}
	t.EC = uint16(len(t.CheckSum))
	return t.Marshal()
}

// verifyLayerChoice checks that the peer accepts authentication only. An authorization id may follow; it is
// ignored, so nobody can act as another principal.
func (c *securityContext) verifyLayerChoice(token []byte) error {
	invalid := errors.New("the GSSAPI wrap token is invalid") // gokrb5's error would reveal the right checksum
	if len(token) <= gssapi.HdrLen {
		return invalid
	}
	// Windows rotates the body to the right (RFC 4121, section 4.2.5).
	header, body := token[:gssapi.HdrLen], token[gssapi.HdrLen:]
	rotation := int(binary.BigEndian.Uint16(header[6:])) % len(body)
	var t gssapi.WrapToken
	fromAcceptor := c.flags&flagSentByAcceptor == 0
	if t.Unmarshal(slices.Concat(header, body[rotation:], body[:rotation]), fromAcceptor) != nil {
		return invalid
	}
	if ok, _ := t.Verify(c.key, sealUsage(t.Flags)); !ok || len(t.Payload) < 4 {
		return invalid
	}
	if t.Payload[0]&noSecurityLayer == 0 {
		return errors.New("the peer requires a SASL security layer; only qop=auth is supported")
	}
	return nil
}
