package config

import (
	"testing"

	"github.com/kalda/kalda/internal/config/setting"
)

func TestWith_AppliesTheSecuritySettingsThatApacheApplies(t *testing.T) {
	for _, c := range []struct {
		key, value           string
		ofBroker, ofAllNodes bool
	}{
		{"listeners", "PLAINTEXT://:1", true, false},
		{"listener.security.protocol.map", "X:PLAINTEXT", true, false},
		{"listener.name.x.ssl.client.auth", "none", true, false},
		{"listener.name.x.y.ssl.client.auth", "required", true, false},
		{"listener.name.x.ssl.principal.mapping.rules", "DEFAULT", true, false},
		{"listener.name.x.plain.sasl.server.callback.handler.class", "a.B", true, false},
		{"listener.name.x.plain.connections.max.reauth.ms", "1", true, false},
		{"listener.name.x.max.connections", "1", true, true},
		{"ssl.principal.mapping.rules", "DEFAULT", false, false},
		{"ssl.truststore.location", "/a", false, false},
	} {
		stored := map[string]string{c.key: c.value}
		ofBroker := Scope{values: map[string]string{}}.With(Dynamic{Broker: stored}).IsSet(setting.Key(c.key))
		ofAllNodes := Scope{values: map[string]string{}}.With(Dynamic{Default: stored}).IsSet(setting.Key(c.key))
		if ofBroker != c.ofBroker || ofAllNodes != c.ofAllNodes {
			t.Errorf("%s applies for one broker: %t, as the cluster's default: %t", c.key, ofBroker, ofAllNodes)
		}
	}
}
