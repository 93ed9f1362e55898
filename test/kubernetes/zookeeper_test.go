//go:build processes

package kubernetes

import (
	"fmt"
	"maps"
	"strings"

	"github.com/kalda/kalda/internal/security/certs/certtest"
)

func testZooKeeper(r *release) {
	shell := func(host, command string) []string {
		return strings.Fields("kalda zkCli -server " + host + ":2181 " + command)
	}
	r.set("pod.minReadySeconds=0")
	r.installWronglyAndRepair()
	r.awaitOutput(shell(r.host(), "create /node its-data"), "Created|exists")
	r.mustRefuse(r.helm("upgrade", "replicas=5"), "cannot change in a running cluster")
	r.mustRefuse(r.command("kubectl", "scale", "statefulset/kk", "--replicas=1"), "voters is fixed")
	r.roll(3, "config.snapCount=1000000")
	pods := r.awaitServers(3)
	r.set("storage.size=30Gi")
	r.must(r.command("kubectl", "delete", "statefulset/kk", "--cascade=orphan"), r.helm("upgrade"))
	if !maps.Equal(pods, r.awaitServers(3)) {
		r.T.Fatal("a new storage.size has restarted a pod")
	}
	r.loseVolume("kk-1")
	r.must(r.command("kubectl", "wait", "pvc/data-kk-1", "--for=jsonpath={.spec.resources.requests.storage}=30Gi"))
	r.awaitServers(3)
	r.must(r.api.Delete(r.path(serverPods + "&gracePeriodSeconds=0")))
	r.awaitServers(3)
	r.awaitOutput(shell("kk-1.kk-nodes", "get /node"), "its-data")
	r.passed("an ensemble keeps its data through an upgrade, a lost volume and the death of all pods")

	r.uninstall()
	r.mustRefuse(r.helm("install", "replicas=7"), "was used with server=zookeeper,replicas=3")
	// Argo CD does not see that record, so the pods have a check of their own.
	r.must(r.api.Delete(r.path("configmaps/kk-layout")))
	r.must(r.helmNow("install", "--set=replicas=7,pod.onePerMachine=false"))
	r.awaitLog("kk-1", "was used with replicas=3")
	for id := 4; id <= 7; id++ {
		r.awaitLog(fmt.Sprint("kk-", id), "only once server 1 runs")
	}
	r.uninstall()
	r.must(r.api.Delete(r.path("configmaps/kk-layout")), r.helm("install"))
	r.awaitOutput(shell(r.host(), "get /node"), "its-data")
	r.passed("a reinstall with more servers serves no empty tree")
}

// installWronglyAndRepair follows the guide's advice for an upgrade while no pod is ready.
func (r *release) installWronglyAndRepair() {
	r.must(r.helmNow("install", "--set=config.tickTime=wrong"))
	r.must(r.helmNow("upgrade", "--set=config.tickTime=2000"))
	r.must(r.command("kubectl", "delete", "pod/kk-1", "pod/kk-2"))
	r.awaitServers(3)
}

func testSecureZooKeeper(r *release) {
	ca := certtest.NewCA(r.T)
	r.issueCertificate(ca, ca.TrustStore())
	r.setSecret("users", fields{"app": "first"})
	const login = `Client { org.apache.zookeeper.server.auth.DigestLoginModule required username="app" password=%q; };`
	r.setSecret("client", fields{
		"first":   fmt.Sprintf(login, "first"),
		"second":  fmt.Sprintf(login, "second"),
		"ca.pem":  readFile(r.T, ca.TrustStore().Path),
		"key.pem": readFile(r.T, ca.Issue("client").Path),
		"tls":     "zookeeper.client.secure=true\nzookeeper.ssl.trustStore.location=/client/ca.pem\nzookeeper.ssl.keyStore.location=/client/key.pem\n",
	})
	shell := func(password, command string) []string {
		return strings.Fields(fmt.Sprintf("env CLIENT_JVMFLAGS=-Djava.security.auth.login.config=/client/%s kalda zkCli -client-configuration /client/tls -server %s:2281 %s",
			password, r.host(), command))
	}
	r.set("pod.minReadySeconds=0")
	r.must(r.helm("install"))
	pods := r.awaitServers(3)
	r.awaitOutput(shell("first", "create /node its-data"), "Created|exists")
	if out, err := r.runClient(shell("second", "get /node")...); err == nil {
		r.T.Fatal("a wrong password is accepted:", out)
	}
	r.setSecret("users", fields{"app": "second"})
	r.awaitOutput(shell("second", "get /node"), "its-data")
	if !maps.Equal(pods, r.awaitServers(3)) {
		r.T.Fatal("a pod has restarted")
	}
	r.passed("an ensemble with TLS and SASL takes a new password")
	r.checkUpgradeWaitsFor("kk-1", "kk-3", "config.snapCount=1000000")
	r.awaitOutput(shell("second", "get /node"), "its-data")
	r.passed("its upgrade waits for a server that is down")
}
