package container

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/security/jaas"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/container/scratch"
	"github.com/kalda/kalda/internal/tool/startscript"
)

// This file has what only Bitnami's Helm charts need.

// adaptChartSettings removes the key logs.dir, which only the chart writes and which has no effect in Kafka.
// The server would suggest log.dir in its place, and that would move the data.
//
// It also refuses the chart's option metrics.jmx.enabled, whose exporter would find nothing, so that no alert
// would ever fire. Earlier releases of this image ran the chart if the root was writable, so such a node only
// gets a warning.
func (e *environment) adaptChartSettings(plan *kafkaPlan) error {
	if plan.settings["logs.dir"] == "" || plan.settings["log.dir"] == "" {
		return nil
	}
	delete(plan.settings, "logs.dir")
	if e.vars["JMX_PORT"] == "" {
		return nil
	}
	const problem = "metrics.jmx.enabled (JMX_PORT) cannot work, because Kalda has no JMX; turn it off, set kalda.http.listener, and scrape /metrics there"
	if !scratch.IsWritable(e.imagePath(generatedConfigDir)) {
		return errors.New(problem)
	}
	e.warn(problem)
	return os.Unsetenv("JMX_PORT") // The server would warn again.
}

// dropGeneratedJAASFlag removes the flag with which charts up to version 22 name a JAAS file that Bitnami's
// image generates from the passwords. This image derives the logins itself, but only if no flag names a file.
func (e *environment) dropGeneratedJAASFlag() error {
	file := e.imagePath(bitnamiKafkaConfig + "/kafka_jaas.conf")
	option := "-D" + jaas.ConfigProperty + "=" + file
	passwords := e.givenVariables("KAFKA_CLIENT_PASSWORDS", "KAFKA_INTER_BROKER_PASSWORD",
		"KAFKA_ZOOKEEPER_PASSWORD")
	if exists(file) || len(passwords) == 0 {
		return nil
	}
	java, err := startscript.KafkaServerStart.Read(e.getenv)
	for _, name := range java.Variables() {
		e.vars[name] = strings.TrimSpace(strings.ReplaceAll(e.vars[name]+" ", option+" ", ""))
		err = errors.Join(err, os.Setenv(name, e.vars[name]))
	}
	return err
}

// planBootstrapScramUsers adds the users of the brokers' listeners, even on a node that has none of them. A
// cluster gets its first SCRAM users only from the formatting of its controllers.
func (e *environment) planBootstrapScramUsers(plan *kafkaPlan) error {
	if on, err := e.isYes("KAFKA_KRAFT_BOOTSTRAP_SCRAM_USERS"); !on {
		return err
	}
	add := func(mechanismsKey string, users ...account) {
		for _, mechanism := range splitList(plan.settings[mechanismsKey]) {
			if strings.HasPrefix(mechanism, "SCRAM-") {
				plan.addScramUsers(mechanism, users)
			}
		}
	}
	if e.vars["KAFKA_CLIENT_USERS"] != "" && e.vars["KAFKA_CLIENT_PASSWORDS"] != "" {
		clients, err := e.parseAccounts("KAFKA_CLIENT_USERS", "KAFKA_CLIENT_PASSWORDS")
		if err != nil {
			return err
		}
		add("sasl.enabled.mechanisms", clients...)
	}
	broker := account{e.vars["KAFKA_INTER_BROKER_USER"], e.vars["KAFKA_INTER_BROKER_PASSWORD"]}
	if broker.name != "" && broker.password != "" {
		add("sasl.mechanism.inter.broker.protocol", broker)
	}
	return nil
}

// waitForPort imitates the command wait-for-port of Bitnami's images.
func waitForPort(env *cli.Env, args []string) int {
	flags := flag.NewFlagSet("wait-for-port", flag.ContinueOnError)
	flags.SetOutput(env.Err)
	host := flags.String("host", "localhost", "the host to connect to")
	state := flags.String("state", "inuse", "inuse or free")
	seconds := flags.Uint("timeout", 30, "the longest wait, in seconds")
	if flags.Parse(args) != nil || flags.NArg() != 1 || *state != "inuse" && *state != "free" {
		fmt.Fprintln(env.Err, "USAGE: wait-for-port [--host=HOST] [--state=inuse|free] [--timeout=SECONDS] PORT")
		return 2
	}
	addr := net.JoinHostPort(*host, flags.Arg(0))
	dialer := net.Dialer{Timeout: 5 * time.Second}
	for deadline := time.Now().Add(time.Duration(*seconds) * time.Second); ; time.Sleep(probePause) {
		found := "free"
		if conn, err := dialer.DialContext(context.Background(), "tcp", addr); err == nil {
			conn.Close()
			found = "inuse"
		}
		if found == *state {
			return 0
		}
		if time.Now().After(deadline) {
			fmt.Fprintf(env.Err, "wait-for-port: %s is still %s after %d s\n", addr, found, *seconds)
			return 1
		}
	}
}
