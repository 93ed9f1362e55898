package jute

import (
	"bytes"
	"errors"
	"strings"
	"testing"
)

func TestAProbeIsNoElectionHello(t *testing.T) {
	if _, err := ReadElectionHello(strings.NewReader(ProbeHello)); !errors.Is(err, ErrMalformed) {
		t.Errorf("got %v", err)
	}
}

func FuzzProbeReply(f *testing.F) {
	f.Add(AppendProbeReply(nil, ""))
	f.Add(AppendProbeReply(nil, strings.Repeat("x", 2*maxProbeFailure)))
	f.Fuzz(func(t *testing.T, data []byte) {
		failure, err := ReadProbeReply(bytes.NewReader(data))
		if err == nil && !bytes.HasPrefix(data, AppendProbeReply(nil, failure)) {
			t.Errorf("%q was read as %q", data, failure)
		}
	})
}
