package admin

import (
	"strings"
	"testing"
)

func TestRedactArgsHidesValues(t *testing.T) {
	for line, want := range map[string]string{
		"--describe --topic t":                            "--describe --topic t",
		"--add-config a=1,ssl.key.password=pw --broker 1": "--add-config a=[hidden] --broker 1",
		"--add-config SCRAM-SHA-512=[password=pw]":        "--add-config SCRAM-SHA-512=[hidden]",
		"--add-config=ssl.key.pasword=pw":                 "--add-config=[hidden]",
	} {
		if got := redactArgs(strings.Fields(line)); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}
