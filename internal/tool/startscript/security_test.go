package startscript

import (
	"strings"
	"testing"
)

func TestAForeignVariableOnlyCausesWarnings(t *testing.T) {
	c := read(t, ZKServer, variables{"KAFKA_OPTS": "@missing -Djava.security.manager -Dzookeeper.skipACL=yes"})
	if got := c.Warnings(); len(got) != 1 || !strings.Contains(got[0], "skipACL may widen access") {
		t.Errorf("%q", got)
	}
}
