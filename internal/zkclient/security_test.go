package zkclient

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/security/certs/certtest"
)

func TestLoadSecurity_KafkaSettingsOverrideSystemProperties(t *testing.T) {
	load := func(key, value string) (Security, error) {
		return LoadSecurity(map[string]string{"zookeeper.ssl.keyStore.location": "missing"}, map[string]string{
			"zookeeper.ssl.client.enable": "true", "zookeeper.ssl.keystore.location": certtest.NewCA(t).Issue("me").Path, key: value,
		}, nil)
	}
	s, err := load("zookeeper.ssl.endpoint.identification.algorithm", "")
	if err != nil || !s.Authenticates() || !s.TLSOptions.SkipHostnameVerification {
		t.Errorf("%+v, %v", s, err)
	}
	for key, want := range map[string]string{
		"ssl.client.enable": "not true or false", "ssl.crl.enable": "revocation", "sasl.clientconfig": "JAAS section yes",
	} {
		if _, err := load("zookeeper."+key, "yes"); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v", key, err)
		}
	}
}
