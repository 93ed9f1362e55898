package kubernetes

import (
	"maps"
	"testing"
)

func TestToolsConnectAsTheNodesDo(t *testing.T) {
	const identification = "ssl.endpoint.identification.algorithm"
	t.Setenv("KEY_PASSWORD", "secret")
	got := clientSettings(map[string]string{
		"config.providers":           "env",
		"config.providers.env.class": "org.apache.kafka.common.config.provider.EnvVarConfigProvider",

		"ssl.keystore.location": "/mnt/tls", "ssl.key.password": "${env:KEY_PASSWORD}",
		"ssl.client.auth": "required", "listener.name.external.ssl.keystore.location": "/other",
		identification: "https", "listener.name.internal." + identification: "",
	})
	want := map[string]string{
		"security.protocol": "SSL", "ssl.keystore.location": "/mnt/tls", "ssl.key.password": "secret",
		identification: "",
	}
	if !maps.Equal(got, want) {
		t.Errorf("Kafka: got %v, want %v", got, want)
	}
	for key, want := range map[string]string{"ssl.quorum.hostnameVerification": "false", "ssl.hostnameVerification": ""} {
		got := ensembleClientSettings(map[string]string{key: "false"})
		if got["zookeeper.ssl.hostnameVerification"] != want {
			t.Errorf("ZooKeeper with %s=false: got %v", key, got)
		}
	}
}
