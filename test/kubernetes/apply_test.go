//go:build processes

package kubernetes

import (
	"fmt"

	"github.com/kalda/kalda/internal/security/certs/certtest"
)

const ownFile = `topics:
  orders: {partitions: 2, replicas: 2, config: {retention.ms: %s}}
users:
  shop: {login: external, consume: [orders]}
`

const strimziFile = `apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata: {name: billing}
spec:
  authentication: {type: scram-sha-512}
  authorization:
    type: simple
    acls: [{resource: {type: topic, name: orders}, operations: [Write]}]
`

// testApply applies a ConfigMap to a cluster with TLS, SASL and ACLs. Helm never gets --wait, so the Job
// itself must wait for both brokers.
func testApply(r *release) {
	ca := certtest.NewCA(r.T)
	r.issueCertificate(ca, ca.TrustStore())
	r.setSecret("users", fields{"admin": "first"})
	r.setSecret("client", fields{
		"ca.crt": readFile(r.T, ca.TrustStore().Path), "properties": loginProperties("ca.crt", "admin", "first"),
	})
	r.must(r.api.Create(r.path("configmaps"), fields{
		"metadata": fields{"name": "teams"}, "data": fields{"shop.yaml": fmt.Sprintf(ownFile, "7d")},
	}))
	setFile := func(name, text string) {
		r.must(r.api.Patch(r.path("configmaps/teams"), fields{"data": fields{name: text}}))
	}
	describe := r.kafkaTool("topics --describe --topic orders")

	r.must(r.helmNow("install", "--timeout=8m"))
	r.awaitOutput(describe, `PartitionCount: 2\s+ReplicationFactor: 2.*retention.ms=604800000`)
	r.awaitOutput(r.kafkaTool("acls --list"), `User:shop.*READ`)
	r.passed("an install applies the files")

	setFile("shop.yaml", fmt.Sprintf(ownFile, "1d"))
	r.mustRefuse(r.helmNow("upgrade"), "data-loss")
	r.set("apply.allow={data-loss}")
	setFile("billing.yaml", strimziFile)
	r.mustRefuse(r.helmNow("upgrade"), "The Job creates no SCRAM login")
	r.awaitOutput(describe, `retention.ms=604800000`)
	r.passed("a shorter retention without consent, and a new password, are refused before any change")

	r.awaitOutput(r.kafkaTool("users create billing --mechanism SCRAM-SHA-512"), "Created the user billing")
	r.must(r.helmNow("upgrade"))
	r.awaitOutput(describe, `retention.ms=86400000`)
	r.awaitOutput(r.kafkaTool("acls --list"), `User:billing.*WRITE`)
	r.passed("an upgrade applies the changed files")
}
