package startscript

import (
	"os"
	"strings"
	"testing"
)

func TestAForeignVariableOnlyCausesWarnings(t *testing.T) {
	c := read(t, ZKServer, variables{"KAFKA_OPTS": "@missing -Djava.security.manager -Dzookeeper.skipACL=yes"})
	if got := c.Warnings(); len(got) != 1 || !strings.Contains(got[0], "skipACL may widen access") {
		t.Errorf("Warnings() = %q; want only one, that skipACL may widen access", got)
	}
}

func TestIgnoredSecurityFlagsAreNamed(t *testing.T) {
	const flags = "-Djdk.tls.ephemeralDHKeySize=2048 -Djavax.net.ssl.keyStorePassword=hunter2 -Djdk.tls.new=1"
	got := read(t, KafkaServerStart, variables{"KAFKA_OPTS": flags}).Warnings()
	if len(got) != 1 || !strings.HasSuffix(got[0], ": -Djavax.net.ssl.keyStorePassword, -Djdk.tls.new") {
		t.Errorf("Warnings() = %q; want only one, that names -Djavax.net.ssl.keyStorePassword and -Djdk.tls.new without their values", got)
	}
}

func TestExtraArgsDoNotOverrideTheFlagsOfRunClass(t *testing.T) {
	t.Setenv("KAFKA_OPTS", "")
	t.Setenv("EXTRA_ARGS", "-Da=open")
	err := RunClassOptions{Flags: []string{"-Da=closed"}}.Export()
	if c, _ := ZooKeeperServerStart.Read(os.Getenv); c.Properties()["a"] != "closed" {
		t.Error(c.Flags(), err)
	}
}
