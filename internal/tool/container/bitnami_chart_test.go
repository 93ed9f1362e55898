//go:build unix

package container

import (
	"fmt"
	"strings"
	"testing"
)

func TestChart_SeparateControllerCreatesScramUsers(t *testing.T) {
	const controller = `KAFKA_CFG_PROCESS_ROLES=controller KAFKA_CFG_LISTENERS=C://:1 KAFKA_KRAFT_BOOTSTRAP_SCRAM_USERS=true
		KAFKA_CFG_SASL_ENABLED_MECHANISMS=PLAIN,SCRAM-SHA-256 KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=SCRAM-SHA-512
		KAFKA_CLIENT_USERS=a KAFKA_INTER_BROKER_USER=b `
	for passwords, want := range map[string]string{
		"": "[]",
		"KAFKA_CLIENT_PASSWORDS=1 KAFKA_INTER_BROKER_PASSWORD=2": "[{{a 1} SCRAM-SHA-256} {{b 2} SCRAM-SHA-512}]",
	} {
		plan, err := newEnvironment(t, controller+passwords).planKafka()
		if got := fmt.Sprint(plan.scramUsers); err != nil || got != want {
			t.Errorf("%q: planKafka() has the SCRAM users %s, %v; want %s, nil", passwords, got, err, want)
		}
	}
}

func TestChart_FlagForTheGeneratedJAASFile(t *testing.T) {
	// Without passwords the file was meant to be mounted, and Bitnami's default password must not replace it.
	for passwords, wantLogin := range map[string]bool{"KAFKA_CLIENT_PASSWORDS=1": true, "": false} {
		e := newEnvironment(t, "KAFKA_CFG_ZOOKEEPER_CONNECT=z KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:1 "+passwords)
		e.vars["KAFKA_OPTS"] = "-Djava.security.auth.login.config=" + e.bitnamiFile("kafka_jaas.conf")
		plan, err := e.planKafka()
		got := plan.settings["listener.name.sasl_plaintext.plain.sasl.jaas.config"]
		if err != nil || strings.Contains(got, "user_user") != wantLogin {
			t.Errorf("%q: planKafka() has the JAAS setting %q, %v; want nil, and user_user in it: %t",
				passwords, got, err, wantLogin)
		}
	}
}
