package kerberos

import (
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/transport/dnstest"
)

func TestSlowLookupsDoNotCountAgainstTheKDCTimeout(t *testing.T) {
	const timeout = dnstest.Delay - time.Second
	dnstest.Install(t, [4]byte{127, 0, 0, 1})
	kdc, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer kdc.Close()
	go func() {
		if _, from, err := kdc.ReadFrom(make([]byte, 16)); err == nil {
			_, _ = kdc.WriteTo([]byte("reply"), from)
		}
	}()
	_, port, _ := net.SplitHostPort(kdc.LocalAddr().String())
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Minute) // The slow answer expires.
		if got, err := roundTrip(t.Context(), "udp", "kdc.test:"+port, []byte("request"), timeout); string(got) != "reply" {
			t.Errorf("a KDC by name: %q, %v", got, err)
		}
	})
}

func TestSlowLookupsFindFullNamesAndKDCs(t *testing.T) {
	dnstest.Install(t, [4]byte{192, 0, 2, 1})
	synctest.Test(t, func(t *testing.T) {
		if got := fullHostName("real"); got != dnstest.Name {
			t.Errorf("the full name is %s", got)
		}
		c := &config{realms: &profile{}, kdcsInDNS: true, kdcTimeout: time.Second / 2}
		if got, err := c.findKDCs("TEST.ORG"); !slices.Equal(got, []string{dnstest.Name + ":88"}) {
			t.Errorf("the KDCs are %v, %v", got, err)
		}
	})
}
