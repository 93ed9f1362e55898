// Package zkauth holds the conventions that ZooKeeper's servers and clients share: which SASL mechanism a
// JAAS section selects, and how its ssl.* properties describe TLS.
//
// ZooKeeper does not negotiate a mechanism. A section with Krb5LoginModule means GSSAPI, and one with
// passwords means DIGEST-MD5, which this package implements.
package zkauth

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/security/jaas"
	"github.com/kalda/kalda/internal/security/jvmsecurity"
	"github.com/kalda/kalda/internal/security/kerberos"
)

// DigestLoginModule is ZooKeeper's JAAS class for passwords.
const DigestLoginModule = "org.apache.zookeeper.server.auth.DigestLoginModule"

// ClientService returns the DIGEST-MD5 name of the client port.
func ClientService() Service {
	return Service{Protocol: "zookeeper", Server: "zk-sasl-md5"}
}

// QuorumService returns the DIGEST-MD5 name of the quorum and election ports.
func QuorumService() Service {
	return Service{Protocol: "zookeeper-quorum", Server: "zk-quorum-sasl-md5"}
}

// Exchange is one side of a SASL authentication. A client's first token is nil. A token that is returned
// together with done must still be sent.
type Exchange interface {
	Step(token []byte) (reply []byte, done bool, err error)
}

// ServerExchange also knows who has authenticated.
type ServerExchange interface {
	Exchange
	Principal() string
}

// selectModule returns a section's Kerberos module, or else its first one.
func selectModule(section []jaas.Module) (selected jaas.Module, err error) {
	if len(section) == 0 {
		return selected, fmt.Errorf("it is not in the file named by -D%s", jaas.ConfigProperty)
	}
	selected = section[0]
	for _, m := range section {
		switch m.Class {
		case kerberos.LoginModule:
			selected = m
		case DigestLoginModule, // Kafka's modules carry passwords in the same options, and many guides use them.
			"org.apache.kafka.common.security.plain.PlainLoginModule",
			"org.apache.kafka.common.security.scram.ScramLoginModule":
		default:
			return selected, fmt.Errorf("login module %s is not supported: Kalda cannot load Java classes",
				m.ClassName())
		}
	}
	return selected, nil
}

// Server holds the credentials with which a server checks logins.
type Server struct {
	Kerberos  *kerberos.Acceptor // nil with DIGEST-MD5
	Passwords map[string]string
}

// NewServer reads a JAAS section such as Server or QuorumServer.
func NewServer(section []jaas.Module, properties map[string]string) (*Server, error) {
	selected, err := selectModule(section)
	if err != nil {
		return nil, err
	}
	mechanism := "DIGEST-MD5"
	if selected.Class == kerberos.LoginModule {
		mechanism = "GSSAPI"
	}
	if err := jvmsecurity.CheckMechanism(properties, mechanism); err != nil {
		return nil, err
	}
	s := &Server{Passwords: map[string]string{}}
	if selected.Class == kerberos.LoginModule {
		s.Kerberos, err = kerberos.NewAcceptor(selected, properties)
		return s, err
	}
	for _, m := range section {
		for option, password := range m.Options {
			if user, ok := strings.CutPrefix(option, "user_"); ok {
				s.Passwords[user] = password
			}
		}
	}
	return s, nil
}

// Start begins an exchange.
func (s *Server) Start(service Service) ServerExchange {
	if s.Kerberos != nil {
		return s.Kerberos.Start()
	}
	return newDigestServer(service, s.Passwords)
}

// Client holds the credentials with which a client or a learner logs in.
type Client struct {
	kerberos *kerberos.Initiator // nil with DIGEST-MD5
	module   jaas.Module

	user, password string
}

// NewClient reads a JAAS section such as Client or QuorumLearner.
func NewClient(section []jaas.Module, properties map[string]string) (*Client, error) {
	m, err := selectModule(section)
	if err != nil {
		return nil, err
	}
	c := &Client{module: m}
	if m.Class == kerberos.LoginModule {
		c.kerberos, err = kerberos.NewInitiator(m, properties)
		return c, err
	}
	c.user, c.password = jaas.Credentials(section)
	hasPassword := func(m jaas.Module) bool { _, ok := m.Options["password"]; return ok }
	if c.user == "" || !slices.ContainsFunc(section, hasPassword) {
		return nil, errors.New("the options username and password are required")
	}
	return c, nil
}

// Start begins an exchange. principal names the server and is called only for Kerberos, since it may have
// to ask DNS. Its realm defaults to the client's.
func (c *Client) Start(service Service, principal func() kerberos.Name) Exchange {
	if c.kerberos == nil {
		return newDigestClient(service, c.user, c.password)
	}
	server := principal()
	realm := cmp.Or(server.Realm, kerberos.ParseName(c.module.Options["principal"]).Realm)
	return c.kerberos.Start(server.Primary, server.Host+"@"+realm)
}
