//go:build processes

package kubernetes

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/security/certs/certtest"
)

// testChanges takes a running cluster with TLS through each kind of login, while it grows. After each
// upgrade, a client with no more than that login uses Kafka, the registry and the console.
func testChanges(r *release) {
	ca := certtest.NewCA(r.T)
	r.issueCertificate(ca, ca.TrustStore())
	r.setSecret("users", fields{"admin": "first"})
	r.setSecret("client", fields{
		"ca.crt": readFile(r.T, ca.TrustStore().Path), "key.pem": readFile(r.T, ca.Issue("client").Path),
	})
	r.set("tls.secret=tls,schemaRegistry.enabled=true,controllers.count=1,pod.minReadySeconds=0")
	r.set(`config.offsets\.topic\.num\.partitions=1`)
	steps := slices.Concat(kafkaLogins, kafkaLogins[:1])
	for i, login := range steps {
		brokers := min(1+i/2, 3)
		values := row{login, fmt.Sprint("replicas=", brokers), fmt.Sprint("production=", i%2 == 1)}
		r.must(r.helmNow("upgrade", "--install", "--wait", "--timeout=8m", "--set="+values.String()))
		r.awaitServers(brokers)
		r.useLogin(values)
		topic := fmt.Sprint("step-", i)
		r.awaitOutput(r.kafkaTool("topics --create --topic "+topic), "Created|exists")
		r.awaitMinISR(topic, max(brokers-1, 1))
		r.awaitOutput(r.kafkaTool("verifiable-producer --topic step-0 --acks -1 --max-messages 1"), "send_success")
		for _, target := range []string{"8081/subjects", "9404/topics"} {
			r.awaitOutput(r.httpsGet(target, values), `HTTP/1.. 200`)
			if login != "" {
				r.awaitOutput(r.httpsGet(target, nil), `HTTP/1.. (401|403)`)
			}
		}
		r.passed("%v", values)
	}
	r.awaitMinISR("step-2", 1) // It has two replicas.
	r.awaitOutput(r.kafkaTool("get-offsets --topic step-0"), fmt.Sprint("step-0:0:", len(steps)))
}

func (r *release) awaitMinISR(topic string, want int) {
	r.T.Helper()
	r.awaitOutput(r.kafkaTool("configs --describe --all --topic "+topic), fmt.Sprint(`\n *min.insync.replicas=`, want))
}

// useLogin gives later clients the credentials that the values ask for.
func (r *release) useLogin(values row) {
	properties := loginProperties("ca.crt", "admin", "first")
	if !values.has("sasl.secret") {
		properties, _, _ = strings.Cut(strings.Replace(properties, "SASL_SSL", "SSL", 1), "sasl.mechanism")
	}
	if values.has("clientAuth") {
		properties += "ssl.keystore.type=PEM\nssl.keystore.location=/client/key.pem\n"
	}
	r.setSecret("client", fields{"properties": properties})
}

// httpsGet returns a client's command that requests PORT/PATH with the credentials that the values ask for.
func (r *release) httpsGet(target string, values row) []string {
	port, path, _ := strings.Cut(target, "/")
	address := r.httpHost() + ":" + port
	request := "GET /" + path + " HTTP/1.0\r\nHost: " + address + "\r\n"
	client := "openssl s_client -quiet -CAfile /client/ca.crt -connect " + address
	if values.has("sasl.secret") {
		request += "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte("admin:first")) + "\r\n"
	}
	if values.has("clientAuth") {
		client += " -cert /client/key.pem"
	}
	return []string{"sh", "-c", "printf '" + request + "\r\n' | " + client}
}
