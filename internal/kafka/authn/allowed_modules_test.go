package authn

import (
	"testing"
)

func TestSystemPropertiesRestrictLoginModules(t *testing.T) {
	const class = kafkaSecurity + "plain.PlainLoginModule"
	client := map[string]string{
		"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
		"sasl.jaas.config": class + ` required username="a" password="b";`,
	}
	for _, c := range []struct {
		property, list string
		allowed        bool
	}{
		{allowedModulesProperty, "a.B, " + class, true},
		{allowedModulesProperty, "a.B", false},
		{disallowedModulesProperty, class, false},
		{disallowedModulesProperty, "a.B", true},
	} {
		if _, err := NewClient(client, map[string]string{c.property: c.list}); (err == nil) != c.allowed {
			t.Errorf("%s=%s: NewClient() = %v; want success: %t", c.property, c.list, err, c.allowed)
		}
	}
}
