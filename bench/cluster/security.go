//go:build linux

package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// security is the prefix of a row's name that says how its clusters are secured.
type security string

const (
	withTLS security = "tls-"
	// withACLs adds an authorizer and aclCount ACLs, except to a -baseline, which so shows their cost.
	withACLs security = "acls-"
	// withInit is the cluster that kalda init writes. Apache's nodes get the same TLS, logins and ACLs.
	withInit security = "init-"

	aclCount = 10_000
)

// cipherSuiteProperty names one cipher suite, because Java would choose the slower AES-256.
const cipherSuiteProperty = "ssl.cipher.suites=TLS_AES_128_GCM_SHA256\n"

const tlsProperties = cipherSuiteProperty + `listener.security.protocol.map=PLAINTEXT:SSL,CONTROLLER:SSL
inter.broker.listener.name=PLAINTEXT
ssl.keystore.type=PEM
ssl.keystore.key=%s
ssl.keystore.certificate.chain=%[2]s
ssl.truststore.type=PEM
ssl.truststore.certificates=%[2]s
`

const authorizerProperties = `authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
allow.everyone.if.no.acl.found=true
`

// newCertificate returns the servers' properties and the clients' configuration for a new certificate.
func newCertificate() (string, *tls.Config, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return "", nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "bench"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
	}
	cert, certErr := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	certPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})
	keyPEM := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})
	client := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}
	client.RootCAs.AppendCertsFromPEM(certPEM)
	oneLine := func(text []byte) string { return strings.ReplaceAll(string(text), "\n", `\n`) }
	return fmt.Sprintf(tlsProperties, oneLine(keyPEM), oneLine(certPEM)), client, errors.Join(certErr, err)
}

// createACLs makes literal and prefixed ACLs. One in a hundred covers the load's topics, and only the last of
// those is for the load's principal.
func (c *cluster) createACLs(ctx context.Context) error {
	acls := make([]kmsg.CreateACLsRequestCreation, aclCount)
	for i := range acls {
		acls[i] = kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: fmt.Sprint("bench-", i, ".other"),
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral + kmsg.ACLResourcePatternType(i%2),
			Principal:           fmt.Sprint("User:u", i), Host: "*",
			Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeAllow,
		}
		if i%100 == 99 {
			acls[i].ResourceName = "bench-"
		}
	}
	acls[aclCount-1].Principal = "User:ANONYMOUS"
	for some := range slices.Chunk(acls, 1000) {
		var resp kmsg.CreateACLsResponse
		if err := c.nodes[0].call(ctx, &kmsg.CreateACLsRequest{Version: 1, Creations: some}, &resp); err != nil {
			return err
		}
		for _, result := range resp.Results {
			if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
				return fmt.Errorf("creating ACLs: %w", err)
			}
		}
	}
	return nil
}
