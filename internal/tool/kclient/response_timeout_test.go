package kclient

import (
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/kafka/authn"
	"github.com/kalda/kalda/internal/transport"
	"github.com/kalda/kalda/internal/transport/memnet"
)

// Each address gets a full timeout for the TLS handshake. Only then do dials of the host name fail
// immediately.
func TestUnansweredTLSHandshakesOfANameWithTwoAddresses(t *testing.T) {
	security, err := authn.NewClient(Props{"security.protocol": "SSL"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		const timeout = 10 * time.Second
		network := memnet.New()
		network.Hang("a", 1)
		network.Hang("b", 1)
		network.SetName("both", "a", "b")
		rotator := transport.NewAddressRotator(network.Host("client"))
		security.Network = rotator
		d := &diagnosingDialer{security: security, timeout: timeout}
		limit := &responseTimeoutDialer{timeout: timeout, connect: d.dial, rotator: rotator, failFast: true}
		for i, want := range []time.Duration{timeout, timeout, 0} {
			began := time.Now()
			_, err := limit.dial(t.Context(), "tcp", "both:1")
			if _, ok := errors.AsType[*net.OpError](err); !ok || time.Since(began) != want {
				t.Errorf("dial %d: %v after %v, want a dial timeout after %v", i, err, time.Since(began), want)
			}
		}
	})
}
