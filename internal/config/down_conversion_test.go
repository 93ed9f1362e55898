package config

import "testing"

func TestKRaftModeObeysTheDownConversionKeysOfKafka3(t *testing.T) {
	s, warnings, err := BuiltIn(t.TempDir(), []string{keyBrokerDownConversion + "=false"})
	if err != nil || len(warnings) > 0 {
		t.Fatal(err, warnings)
	}
	type values = map[string]string
	on, off := values{keyBrokerDownConversion: "true"}, values{keyBrokerDownConversion: "false"}
	for name, c := range map[string]struct {
		own     values
		dyn     Dynamic
		refuses bool
	}{
		"file":    {refuses: true},
		"cluster": {dyn: Dynamic{Default: on}},
		"broker":  {dyn: Dynamic{Default: on, Broker: off}, refuses: true},
		"topic":   {own: values{keyTopicDownConversion: "true"}, dyn: Dynamic{Broker: off}},
	} {
		if got, err := s.Topic(c.own, c.dyn); err != nil || got.NoDownConversion != c.refuses {
			t.Errorf("%s: NoDownConversion is %t, and the error %v", name, got.NoDownConversion, err)
		}
	}
}
