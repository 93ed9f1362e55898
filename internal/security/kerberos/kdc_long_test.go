//go:build long

package kerberos

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/transport/dnstest"
)

func TestSilentAddressOfAKDCIsPassedOver(t *testing.T) {
	dnstest.Install(t, [4]byte{127, 0, 0, 1})
	silent, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	_, port, _ := net.SplitHostPort(silent.LocalAddr().String())
	kdc, err := net.ListenPacket("udp", "127.0.0.2:"+port)
	if err != nil {
		t.Skip("no second loopback address:", err)
	}
	defer kdc.Close()
	go func() {
		if _, from, err := kdc.ReadFrom(make([]byte, 16)); err == nil {
			_, _ = kdc.WriteTo([]byte("reply"), from)
		}
	}()
	c := &config{
		defaultRealm: "R", kdcOverride: []string{"two.test:" + port}, kdcTimeout: time.Second,
		udpPreferenceLimit: maxDatagram, realms: new(profile),
	}
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Minute) // The slow answer expires.
		if got, err := c.callKDC("R", []byte("request")); string(got) != "reply" {
			t.Errorf("got %q, %v", got, err)
		}
	})
}
