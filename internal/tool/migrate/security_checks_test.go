package migrate

import (
	"testing"

	"github.com/kalda/kalda/internal/config"
)

func TestDynamicTLSSettingsOfTheCopiedListener(t *testing.T) {
	const text = "broker.id=1\nzookeeper.connect=zk1\nlisteners=SSL://k1:9092\nsecurity.inter.broker.protocol=SSL\n" +
		"ssl.keystore.location=/k.jks\nssl.keystore.password=p\n"
	for _, c := range []struct {
		key, value string
		refused    bool
	}{
		{"ssl.ssl.keystore.location", "/k.jks", false}, // reloaded in place
		{"ssl.ssl.keystore.password", "p", false},
		{"ssl.ssl.keystore.type", "JKS", false},
		{"other.ssl.keystore.location", "/new.jks", false},
		{"ssl.ssl.keystore.location", "/new.jks", true},
		{"ssl.ssl.client.auth", "required", true},
	} {
		old, _, err := config.Parse(zooKeeperFile, text, nil)
		if err != nil {
			t.Fatal(err)
		}
		n := &node{id: 1, config: old, configText: []byte(text)}
		m := &migration{state: state{Controllers: []config.Voter{{ID: 1, Host: "k1", Port: 9093}}}}
		file, err := m.kraftConfig(n)
		if err != nil {
			t.Fatal(err)
		}
		m.checkStoredSecurity(n, file.config, config.Dynamic{Broker: map[string]string{"listener.name." + c.key: c.value}})
		if (len(m.problems) > 0) != c.refused {
			t.Errorf("stored %s=%s: the problems are %q; want some: %t",
				c.key, c.value, m.problems, c.refused)
		}
	}
}
