package kclient

import (
	"slices"
	"testing"
)

func TestResolveSettings_AcceptsTheKeysOfARegistry(t *testing.T) {
	s, err := resolveSettings(Admin, Props{
		"schema.registry.url": "https://a", "basic.auth.user.info": "a:b", "schema.registry.ssl.protocol": "TLS",
		"schema.registry.urls": "https://a",
	})
	if want := []string{"schema.registry.urls"}; err != nil || !slices.Equal(s.ignoredKeys, want) {
		t.Errorf("resolveSettings() warns of %v, %v; want %v", s.ignoredKeys, err, want)
	}
}
