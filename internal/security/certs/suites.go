package certs

import (
	"crypto/tls"
	"slices"
	"strings"

	"golang.org/x/sys/cpu"
)

// crypto/tls has no setting for the cipher suites of TLS 1.3. A server takes the first of a fixed list that
// the client offers, and ClientHelloInfo.CipherSuites is the very slice in which it looks. So forClient
// overwrites the disabled suites there. The handshake's transcript is not affected, since it holds the bytes
// as they were received. Should a release of Go copy the slice, or change its order of preference,
// TestChoiceOfTLS13Suite fails, and policy.verify still refuses a disabled suite.

func isTLS13Suite(id uint16) bool {
	return id >= tls.TLS_AES_128_GCM_SHA256 && id <= tls.TLS_CHACHA20_POLY1305_SHA256
}

// forClient returns base or a copy of it, with which a server chooses an enabled suite for this client.
func (p policy) forClient(base *tls.Config, hello *tls.ClientHelloInfo) *tls.Config {
	offered := hello.CipherSuites
	if base.MaxVersion < tls.VersionTLS13 || p.allows(defaultChoice(offered)) {
		return base
	}
	c := base.Clone()
	i := slices.IndexFunc(offered, func(id uint16) bool { return isTLS13Suite(id) && p.allows(id) })
	if i < 0 {
		c.MaxVersion = c.MinVersion // TLS 1.2, if that is enabled
		return c
	}
	for j, id := range offered {
		if isTLS13Suite(id) && !p.allows(id) {
			offered[j] = offered[i]
		}
	}
	// A second ClientHello would no longer equal the first. Go asks for one if the client lists a post-quantum
	// group without sending a key share for it, or sends none that Go can use.
	if p.groups == nil {
		c.CurvePreferences = []tls.CurveID{tls.X25519, tls.CurveP256, tls.CurveP384, tls.CurveP521}
	}
	return c
}

// defaultChoice predicts the suite of TLS 1.3 that crypto/tls would choose, or 0 if there is none. It prefers
// ChaCha20 unless both sides seem to have AES instructions.
func defaultChoice(offered []uint16) uint16 {
	order := []uint16{tls.TLS_CHACHA20_POLY1305_SHA256, tls.TLS_AES_128_GCM_SHA256, tls.TLS_AES_256_GCM_SHA384}
	first := slices.IndexFunc(offered, func(id uint16) bool {
		return strings.HasPrefix(tls.CipherSuiteName(id), "TLS_")
	})
	hardware := cpu.X86.HasAES && cpu.X86.HasPCLMULQDQ || cpu.ARM64.HasAES && cpu.ARM64.HasPMULL
	if hardware && first >= 0 && strings.Contains(tls.CipherSuiteName(offered[first]), "_GCM_") {
		order = append(order[1:], order[0])
	}
	for _, id := range order {
		if slices.Contains(offered, id) {
			return id
		}
	}
	return 0
}
