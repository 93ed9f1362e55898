package embed

import (
	"bytes"
	"context"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"hash"
	"maps"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
)

const (
	// nodeUser is the login of the nodes themselves. They use PLAIN, which works before anything is stored.
	nodeUser    = "kalda-embed-node"
	plainModule = "org.apache.kafka.common.security.plain.PlainLoginModule required"
	scramModule = "org.apache.kafka.common.security.scram.ScramLoginModule required"
)

// scramHashes are the SCRAM mechanisms by their numbers in the protocol.
var scramHashes = map[int8]func() hash.Hash{1: sha256.New, 2: sha512.New}

func securityProtocol(hasTLS, hasLogin bool) string {
	protocol := "PLAINTEXT"
	if hasTLS {
		protocol = "SSL"
	}
	if hasLogin {
		return "SASL_" + protocol
	}
	return protocol
}

// kafkaSecurity returns the settings for the options TLS and User. They secure the quorum's listener too. The
// broker's listener keeps the name PLAINTEXT.
func (c *Cluster) kafkaSecurity() []string {
	protocol := securityProtocol(c.tls, len(c.users) > 0)
	if protocol == "PLAINTEXT" {
		return nil
	}
	settings := []string{
		"listener.security.protocol.map=PLAINTEXT:" + protocol + ",CONTROLLER:" + protocol,
		"inter.broker.listener.name=PLAINTEXT",
	}
	if c.tls {
		settings = append(settings, "kalda.http.ssl.enable=true",
			"ssl.keystore.type=PEM", "ssl.keystore.location="+c.keyFile(),
			"ssl.truststore.type=PEM", "ssl.truststore.location="+c.caFile())
	}
	if len(c.users) == 0 {
		return settings
	}
	self := login{nodeUser, c.nodePassword}
	nodes := plainModule + " " + jaasLogin(self) + " " + jaasUsers([]login{self})
	return append(settings,
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
		"sasl.mechanism.inter.broker.protocol=PLAIN",
		"listener.name.plaintext.plain.sasl.jaas.config="+nodes+" "+jaasUsers(c.users)+";",
		"listener.name.plaintext.scram-sha-256.sasl.jaas.config="+scramModule+";",
		"listener.name.plaintext.scram-sha-512.sasl.jaas.config="+scramModule+";",
		"sasl.mechanism.controller.protocol=PLAIN",
		"listener.name.controller.sasl.enabled.mechanisms=PLAIN",
		"listener.name.controller.plain.sasl.jaas.config="+nodes+";")
}

func kafkaClientProperties(s ClientSettings) (java, librdkafka map[string]string) {
	java = map[string]string{
		"bootstrap.servers": strings.Join(s.Addrs, ","),
		"security.protocol": securityProtocol(s.TLS != nil, s.User != ""),
	}
	librdkafka = maps.Clone(java)
	if s.TLS != nil {
		java["ssl.truststore.type"] = "PEM"
		java["ssl.truststore.location"] = s.CAFile
		librdkafka["ssl.ca.location"] = s.CAFile
	}
	if s.User != "" {
		java["sasl.mechanism"] = s.Mechanism
		java["sasl.jaas.config"] = scramModule + " " + jaasLogin(login{s.User, s.Password}) + ";"
		librdkafka["sasl.mechanism"] = s.Mechanism
		librdkafka["sasl.username"] = s.User
		librdkafka["sasl.password"] = s.Password
	}
	return java, librdkafka
}

func (c *Cluster) createUsers(ctx context.Context) error {
	for _, u := range c.users {
		for mechanism := range scramHashes {
			if err := c.storeScramLogin(ctx, u, mechanism); err != nil {
				return fmt.Errorf("creating user %q: %w", u.name, err)
			}
		}
	}
	return nil
}

func (c *Cluster) storeScramLogin(ctx context.Context, u login, mechanism int8) error {
	newHash, salt := scramHashes[mechanism], []byte(rand.Text())
	salted, err := pbkdf2.Key(newHash, u.password, salt, meta.MinScramIterations, newHash().Size())
	if err != nil {
		return err
	}
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	req.Upsertions = []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{
		Name: u.name, Mechanism: mechanism, Iterations: meta.MinScramIterations, Salt: salt, SaltedPassword: salted,
	}}
	return c.changeMetadata(ctx, req, func(img *meta.Image) bool {
		stored := img.ScramCredential(u.name, mechanism)
		return stored != nil && bytes.Equal(stored.Salt, salt)
	})
}
