package schema

import (
	"testing"
)

func TestRestrictProviders(t *testing.T) {
	const class = "org.apache.kafka.common.config.provider.EnvVarConfigProvider"
	t.Setenv(providersVariable, "") // restored after the test
	t.Setenv("RACK", "a")
	p := Providers{"config.providers": "env", "config.providers.env.class": class}
	for list, allowed := range map[string]bool{"none": false, "": false, "a.B, " + class: true} {
		if err := RestrictProviders(map[string]string{providersProperty: list}); err != nil {
			t.Fatal(err)
		}
		if got, err := p.Resolve("${env:RACK}"); (got == "a") != allowed {
			t.Errorf(`providers %q: Resolve() = %q, %v; want it resolved to "a": %t`, list, got, err, allowed)
		}
	}
}
