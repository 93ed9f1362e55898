package kclient

import (
	"os"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/tool/cli"
)

func TestLoadProps_AsPeopleWriteThem(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("GROUP", "g")
	const provider = "\nconfig.providers=env\n" +
		"config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider"
	for _, c := range []struct{ key, text, want, warning string }{
		{"auto.offset.reset", "earliest # all", "earliest", "WARN p:1: auto.offset.reset: ignoring the comment"},
		{"bootstrap.servers", `"a:1,b:2"`, "a:1,b:2", "quotes"},
		{"print.key", "true # too", "true", "comment"},
		{"retention.ms", "5 # short", "5", "comment"},
		{"key.separator", "#", "#", ""},
		{"group.id", "team #1", "team #1", "part of the value"},
		{"group.id", "${env:GROUP}" + provider, "g", ""},
		{"acks", "1\nacks=0", "0", "p:2: acks is set again"},
		{"linger.ms", "5ms", "5ms", "p:1: linger.ms: Not a number"},
	} {
		if err := os.WriteFile("p", []byte("\ufeff"+c.key+"="+c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		var w strings.Builder
		p, err := LoadProps(&w, "p")
		if err != nil || p[c.key] != c.want || !strings.Contains(w.String(), c.warning) || c.warning == "" && w.Len() > 0 {
			t.Errorf("%+v: %q, %v, %q", c, p[c.key], err, &w)
		}
	}
}

func TestLoadSettings_ResolvesProvidersOnTheCommandLine(t *testing.T) {
	t.Setenv("LINGER", "7")
	p := Props{}
	p.AddPairs([]string{
		"linger.ms=${env:LINGER}", "config.providers=env",
		"config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider",
	})
	var w strings.Builder
	s, err := loadSettings(&cli.Env{Err: &w, Getenv: os.Getenv}, Producer, p)
	if err != nil || s.number("linger.ms") != 7 || w.Len() > 0 {
		t.Errorf("%v, %v, %q", p, err, &w)
	}
}
