package admin

import (
	"maps"
	"testing"

	"github.com/kalda/kalda/internal/tool/kclient"
)

func TestLoginOn_PrefersTheListenersOwnKeys(t *testing.T) {
	const mechanismKey = "sasl.mechanism.controller.protocol"
	node := kclient.Props{
		"node.id": "2", mechanismKey: "PLAIN", "ssl.keystore.location": "shared", "ssl.truststore.location": "ca",
		"listener.security.protocol.map":            "ctl:SASL_SSL, OPEN:PLAINTEXT",
		"listener.name.ctl.ssl.keystore.location":   "own",
		"listener.name.ctl.plain.sasl.jaas.config":  "login",
		"listener.name.other.ssl.keystore.location": "other",
	}
	want := kclient.Props{
		"security.protocol": "SASL_SSL", "sasl.mechanism": "PLAIN", "sasl.jaas.config": "login",
		"ssl.keystore.location": "own", "ssl.truststore.location": "ca", mechanismKey: "PLAIN",
	}
	if got := loginOn(node, "CTL", mechanismKey); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	for listener, protocol := range map[string]string{"SSL": "SSL", "OPEN": "", "CONTROLLER": ""} {
		if got := loginOn(node, listener, mechanismKey)["security.protocol"]; got != protocol {
			t.Errorf("%s: got %q, want %q", listener, got, protocol)
		}
	}
}
