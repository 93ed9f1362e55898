package opt

import (
	"cmp"
	"testing"
)

func TestSettingValue(t *testing.T) {
	const unchanged = ""
	for _, c := range []struct{ key, value, want string }{
		{"retention.ms", "7d", "604800000"},
		{"retention.ms", "010s", "10000"},
		{"retention.ms", "1h30m", "5400000"},
		{"retention.ms", "1.5 h", "5400000"},
		{"retention.bytes", "10GiB", "10737418240"},
		{"retention.bytes", "10gb", "10000000000"},
		{"producer_byte_rate", "1MiB/s", "1048576"},
		{"retention.ms", "", unchanged},
		{"retention.ms", "-1", unchanged},
		{"retention.ms", "6M", unchanged},
		{"retention.ms", "1,5h", unchanged},
		{"retention.ms", "0.5ms", unchanged},
		{"retention.ms", "10GiB", unchanged},
		{"retention.ms", "999999999d", unchanged},
		{"retention.bytes", "10G", unchanged},
		{"ssl.key.password", "7d", unchanged},
	} {
		if got, want := SettingValue(c.key, c.value), cmp.Or(c.want, c.value); got != want {
			t.Errorf("%s=%s: got %s, want %s", c.key, c.value, got, want)
		}
	}
}

func TestOptionsTakeUnits(t *testing.T) {
	spec := &Spec{Flags: []Flag{Value("timeout", "seconds", ""), Value("topic", "topic", "")}}
	o, err := spec.Parse([]string{"--timeout=2m", "--topic", "2m"})
	if err != nil || o.ValueOr("timeout", "") != "120" || o.ValueOr("topic", "") != "2m" {
		t.Errorf("got %+v, %v", o, err)
	}
}
