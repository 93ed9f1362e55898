package jute

import (
	"encoding/binary"
	"fmt"
	"io"
	"strings"
)

// ProbeHello takes the place of an ElectionHello on a connection that carries one Probe. Apache ZooKeeper
// reads it as a negative number, which is an unknown protocol version, and hangs up.
const ProbeHello = "\xffKALDA\x00\x01"

// Probe is Kalda's question whether a server can be reached. It follows the hello and the SASL login.
type Probe struct {
	Server int64
	// CallBack asks the receiver to send a Probe to Server. Without it, the receiver confirms that it is Server.
	CallBack bool
}

const maxProbeFailure = 1024

// Append encodes the probe.
func (p Probe) Append(b []byte) []byte {
	b, _ = binary.Append(b, binary.BigEndian, p) // It fails only for a type without a fixed size.
	return b
}

// ReadProbe decodes a probe.
func ReadProbe(r io.Reader) (p Probe, err error) {
	err = binary.Read(r, binary.BigEndian, &p)
	return p, err
}

// AppendProbeReply encodes the reply to a probe: a frame with the hello, and the failure if there is one.
func AppendProbeReply(b []byte, failure string) []byte {
	body := ProbeHello + failure[:min(len(failure), maxProbeFailure)]
	return append(binary.BigEndian.AppendUint32(b, uint32(len(body))), body...)
}

// ReadProbeReply decodes the reply to a probe.
func ReadProbeReply(r io.Reader) (failure string, err error) {
	body, err := readFrame(r, uint32(len(ProbeHello)+maxProbeFailure))
	if err != nil {
		return "", err
	}
	failure, ok := strings.CutPrefix(string(body), ProbeHello)
	if !ok {
		return "", fmt.Errorf("expected the reply to a probe: %w", ErrMalformed)
	}
	return failure, nil
}
