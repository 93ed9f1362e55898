package admin

import (
	"maps"
	"testing"

	"github.com/kalda/kalda/internal/security/jaas"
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
	if got := loginOn(node, nil, "CTL", mechanismKey); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	for listener, protocol := range map[string]string{"SSL": "SSL", "OPEN": "", "CONTROLLER": ""} {
		if got := loginOn(node, nil, listener, mechanismKey)["security.protocol"]; got != protocol {
			t.Errorf("%s: got %q, want %q", listener, got, protocol)
		}
	}
}

func TestLoginOn_ReadsTheServersJAASSection(t *testing.T) {
	section := func(user string) []jaas.Module {
		options := map[string]string{"username": user, "password": "a \"b\"; \\c\n", "user_a@b": "c"}
		return []jaas.Module{{Class: "a.PlainLoginModule", Flag: "required", Options: options}}
	}
	file := jaas.File{"ctl.KafkaServer": section("own"), "KafkaServer": section("general")}
	node := kclient.Props{"listener.security.protocol.map": "CTL:SASL_SSL"}
	for listener, user := range map[string]string{"CTL": "own", "SASL_SSL": "general"} {
		got, err := jaas.ParseInline(loginOn(node, file, listener, "")["sasl.jaas.config"])
		if err != nil || len(got) != 1 || !maps.Equal(got[0].Options, section(user)[0].Options) {
			t.Errorf("the login on %s is %v, %v; want one module with the options of the section for %q",
				listener, got, err, user)
		}
	}
}
