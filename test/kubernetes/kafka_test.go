//go:build processes

package kubernetes

import (
	"crypto/x509"
	"fmt"
	"maps"
	"os"
	"strings"

	"github.com/kalda/kalda/internal/security/certs/certtest"
)

func loginProperties(trustFile, user, password string) string {
	return clientProperties + fmt.Sprintf(`security.protocol=SASL_SSL
ssl.truststore.type=PEM
ssl.truststore.location=/client/%s
sasl.mechanism=PLAIN
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=%q password=%q;
`, trustFile, user, password)
}

// testFaultsUnderLoad takes a cluster with TLS, SASL and ACLs through its life, under one load.
func testFaultsUnderLoad(r *release) {
	oldCA := certtest.NewCA(r.T)
	newCA := certtest.NewCA(r.T, func(c *x509.Certificate) { c.Subject.CommonName = "new authority" })
	both := oldCA.TrustStore(newCA)
	r.issueCertificate(oldCA, both)
	r.setSecret("users", fields{"admin": "first\n", "leaver": "second"})
	r.setSecret("client", fields{
		"both.crt":   readFile(r.T, both.Path),
		"new.crt":    readFile(r.T, newCA.TrustStore().Path),
		"properties": loginProperties("both.crt", "admin", "first"),
		"leaver":     loginProperties("both.crt", "leaver", "second"),
		"joiner":     loginProperties("new.crt", "joiner", "third"),
	})
	logIn := func(user string) []string {
		return strings.Fields("kalda broker-api-versions --command-config /client/" + user + " --bootstrap-server " + r.host() + ":9092")
	}
	const threeBrokersAnswer = `(?s)(Produce\(0\).*){3}`
	r.must(r.helm("install"))
	l := r.startLoad()

	r.roll(3, `config.num\.partitions=2`)
	l.step("rolling upgrade (target: 2000 ms)")

	pods := r.awaitServers(3)
	r.must(r.helm("upgrade", "replicas=5"))
	r.awaitFilled(3, 4)
	l.step("3 to 5 brokers")
	r.must(r.helm("upgrade"))
	r.checkShrunk(3, 3)
	l.step("5 to 3 brokers")

	r.awaitOutput(logIn("leaver"), threeBrokersAnswer)
	r.issueCertificate(newCA, both)
	r.setSecret("users", fields{"joiner": "third", "leaver": nil})
	r.awaitOutput(logIn("joiner"), threeBrokersAnswer)
	r.awaitOutput(logIn("leaver"), "Invalid username or password")
	if !maps.Equal(pods, r.awaitServers(3)) {
		r.T.Fatal("scaling or a changed secret has restarted a pod")
	}
	l.step("a new certificate and new users")

	r.loseVolume("kk-0")
	r.awaitServers(3)
	r.checkShrunk(3, 3)
	l.step("a lost volume")

	r.must(r.api.Delete(r.path(serverPods + "&gracePeriodSeconds=0")))
	r.awaitServers(3)
	l.step("all pods killed")
	r.verify(l.stop())
}

// awaitFilled waits until each of the brokers has a replica in sync.
func (r *release) awaitFilled(brokers ...int) {
	r.T.Helper()
	for _, id := range brokers {
		r.awaitOutput(r.kafkaTool("topics --describe --topic load"), fmt.Sprintf(`Isr: [\d,]*%d`, id))
	}
}

// checkShrunk checks that only the first brokers are registered, and that they have all replicas in sync.
func (r *release) checkShrunk(brokers, replicas int) {
	r.T.Helper()
	r.awaitOutput(r.kafkaTool("topics --describe --topic load"),
		fmt.Sprintf(`(?s)(Replicas: ([0-%d],?){%d}\s+Isr: (\d,?){%[2]d}\s.*){%d}`, brokers-1, replicas, partitions))
	r.awaitOutput(r.kafkaTool("cluster list-endpoints --include-fenced-brokers"),
		fmt.Sprintf(`ID .*\n(\d .*\n){%d}$`, brokers))
}

// testSingleNode pauses a rollout, and then removes a broker that has the only copy of partitions. It is
// the suite's short form.
func testSingleNode(r *release) {
	r.must(r.helm("install", "replicas=2"))
	l := r.startLoad()
	r.must(r.helmNow("upgrade", "--set=replicas=2,pod.minReadySeconds=3600"))
	r.awaitLog("kk-1", "pauses for 1h0m0s before kk-0")
	r.awaitEndpoints("kk-0")
	r.must(r.helm("upgrade"))
	r.checkShrunk(1, 1)
	l.step("2 brokers to 1")
	r.verify(l.stop())
}

// testScaling tries the other ways to remove a broker, on a release with only the image set.
func testScaling(r *release) {
	r.must(r.helm("install"))
	l := r.startLoad()
	r.checkShrunk(3, 3)
	r.awaitDynamicVoters()
	r.mustRefuse(r.helm("upgrade", "controllers.count=1"), "cannot change in a running cluster")

	r.must(r.helm("upgrade", "replicas=4"))
	r.awaitFilled(3)
	r.mustRefuse(r.command("kubectl", "scale", "statefulset/kk", "--replicas=3"), "must be drained first")
	r.mustRefuse(r.command("kubectl", "scale", "statefulset/kk", "--replicas=0"), "must be drained first")
	r.mustRefuse(r.command("helm", "rollback", "kk", "1", "--no-hooks"), "must be drained first")
	r.awaitOutput(r.kafkaTool("topics --create --topic wide --replication-factor 4"), "Created|exists")
	r.mustRefuse(r.helm("upgrade"), "wide-0 has 4 replicas")
	_, err := r.runClient(r.kafkaTool("topics --delete --topic wide")...)
	r.must(err)
	l.step("refusals")

	r.must(r.command("helm", "rollback", "kk", "1", "--wait"))
	r.checkShrunk(3, 3)
	l.step("a rollback drains")
	r.must(r.helm("upgrade", "replicas=4"))
	r.awaitFilled(3)
	l.step("a removed id returns with its old claim")

	// Without Helm the hooks are ordinary Jobs, and the smaller StatefulSet is accepted once they have run.
	r.must(r.command(append([]string{"helm", "template", "kk", r.chart, "--output-dir", r.Work}, r.values...)...))
	manifests := "--filename=" + r.Work + "/kalda/templates"
	r.must(r.command("kubectl", "apply", manifests, "--server-side", "--force-conflicts", "--dry-run=server"))
	r.mustRefuse(r.command("kubectl", "apply", manifests+"/statefulsets.yaml"), "must be drained first")
	r.must(os.Remove(r.Work+"/kalda/templates/statefulsets.yaml"), r.command("kubectl", "apply", manifests))
	r.must(r.command("kubectl", "wait", "job/kk-before-upgrade", "--for=condition=complete", "--timeout=5m"))
	r.must(r.command("kubectl", "wait", "statefulset/kk", "--for=jsonpath={.metadata.annotations.kalda/drained}=4 to 3"))
	r.must(r.helm("upgrade", "replicas=4"))
	r.awaitFilled(3)
	r.mustRefuse(r.command("kubectl", "scale", "statefulset/kk", "--replicas=3"), "must be drained first")
	l.step("a drain by helm template is abandoned")

	evict := func(pod string) error {
		return r.api.Create(r.path("pods/"+pod+"/eviction"),
			fields{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": fields{"name": pod}})
	}
	r.await(func() error { return evict("kk-0") })
	r.mustRefuse(evict("kk-1"), "disruption budget")
	r.await(func() error { return evict("kk-1") })
	r.awaitServers(4)
	l.step("two evictions, paced only by readiness")

	acks := l.stop()
	r.uninstall()
	r.mustRefuse(r.helm("install"), "data-kk-3 has not been drained")
	r.mustRefuse(r.helm("install", "replicas=4", "controllers.count=1"), "controllers.count=3")
	r.must(r.helm("install", "replicas=4"))
	r.verify(acks)
	r.awaitOutput([]string{"wget", "-qO-", "http://" + r.host() + ":9404/topics"}, "topics/load")
	r.passed("a reinstall, and the console")
}
