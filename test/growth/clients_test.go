//go:build processes

package growth

import (
	"context"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kalda/kalda/internal/peer/request"
	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/internal/transport"
)

const user, password = "alice", "secret"

// securedNode has a plain listener for a superuser, and one with TLS and SCRAM for the user.
type securedNode struct {
	*node
	address string // of the second listener
	network userNetwork
}

func (s *subject) addSecuredNode() *securedNode {
	ca := certtest.NewCA(s.T)
	trusted := x509.NewCertPool()
	trusted.AddCert(ca.Certificate)
	n := &securedNode{
		node: s.newNode("node1", 1, nil, ""), address: fmt.Sprint("127.0.0.1:", s.Port()),
		network: userNetwork{transport.OS(), &tls.Config{RootCAs: trusted}},
	}
	s.must(n.AppendConfig(fmt.Sprintf(`listeners=PLAINTEXT://%s,CONTROLLER://%s,SASL_SSL://%s
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL
ssl.keystore.type=PEM
ssl.keystore.location=%s
sasl.enabled.mechanisms=SCRAM-SHA-256
listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
kalda.http.anonymous.enable=true
`, n.Address(), n.ControllerAddress(), n.address, ca.Issue("node", n.Host).Path)))
	s.nodes = append(s.nodes, n.node)
	n.start()
	n.addUsers(user)
	s.await(n.tryLogin)
	return n
}

// userNetwork is the peer.SecureNetwork of the user.
type userNetwork struct {
	transport.Network
	tls *tls.Config
}

func (n userNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	return (&tls.Dialer{Config: n.tls}).DialContext(ctx, "tcp", address)
}

func (userNetwork) Mechanism() sasl.Mechanism {
	return scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
}

func (userNetwork) Rejected(string, error) {} // The caller gets the error too.

func (n *securedNode) connectAsUser() *conn { return n.s.connect(n.address, n.network) }

func (n *securedNode) tryLogin() error {
	c := n.connectAsUser()
	defer c.client.Close()
	return c.client.Verify(n.s.Ctx)
}

func (n *securedNode) login() { n.s.must(n.tryLogin()) }

// addUsers gives all users the same password.
func (c *conn) addUsers(names ...string) {
	const scramSHA256, iterations, salt = 1, 4096, "salt"
	salted, err := pbkdf2.Key(sha256.New, password, []byte(salt), iterations, sha256.Size)
	c.s.must(err)
	for some := range slices.Chunk(names, maxChanges) {
		req := new(kmsg.AlterUserSCRAMCredentialsRequest)
		for _, name := range some {
			req.Upsertions = append(req.Upsertions, kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
				Name: name, Mechanism: scramSHA256, Iterations: iterations, Salt: []byte(salt), SaltedPassword: salted,
			})
		}
		c.call(req)
	}
}

// grantOwnTopics lets each user write to the topic with the user's name.
func (c *conn) grantOwnTopics(users ...string) {
	for some := range slices.Chunk(users, maxChanges) {
		req := new(kmsg.CreateACLsRequest)
		for _, name := range some {
			req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
				ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: name,
				ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Principal: "User:" + name, Host: "*",
				Operation: kmsg.ACLOperationWrite, PermissionType: kmsg.ACLPermissionTypeAllow,
			})
		}
		c.call(req)
	}
}

func acls(s *subject) []row {
	n := s.addSecuredNode()
	// The user's topic is in the middle of the others, so that a search from either end is long.
	others := slices.Concat(numberedNames("a", s.size/2), numberedNames("z", s.size/2))
	n.grantOwnTopics(append(others, user)...)
	n.createTopics(layout{partitions: 1}, user)
	asUser := n.connectAsUser()
	initProducer := &kmsg.InitProducerIDRequest{ProducerID: -1, ProducerEpoch: -1}
	listAll := s.tool(others[len(others)-1], "kafka-acls", "--list")
	return []row{
		one("add one", func() { n.grantOwnTopics(s.newName("added")) }, allocated, cpu).times(5),
		one("Metadata as a user", asUser.request(request.Metadata(user)), cpu).times(200),
		one("InitProducerId as a user", asUser.request(initProducer), cpu).times(200),
		all("list all", listAll, allocated, toolBytes).once().except(longSlices),
		all("console: ACLs", s.page("/acls"), allocated).exceptInFullForm(longSlices),
	}
}

func scramUsers(s *subject) []row {
	n := s.addSecuredNode()
	users := numberedNames("user", s.size)
	n.addUsers(users...)
	return []row{
		one("add one", func() { n.addUsers(s.newName("added")) }, allocated, cpu).times(5),
		one("log in", n.login, cpu).times(2),
		all("kalda users list", s.tool(users[s.size-1], "users", "list"), allocated, toolBytes).once(),
	}
}

func quotas(s *subject) []row {
	n := s.addNode("")
	rate := 1e9 // Nobody reaches it.
	n.setQuotas(rate, append(numberedNames("user", s.size), "ANONYMOUS")...)
	n.createTopics(layout{partitions: 1}, "topic")
	changeOne := func() {
		rate++
		n.setQuotas(rate, "ANONYMOUS")
		n.produceOne("topic")
	}
	return []row{
		one("change one, and produce", changeOne, allocated, cpu).times(5),
		one("produce a record", func() { n.produceOne("topic") }, cpu).times(100),
	}
}

// connections are plain, because thousands of logins would take most of the suite's time.
func connections(s *subject) []row {
	n := s.addSecuredNode()
	open := func() *conn {
		c := s.connect(n.Address(), nil)
		c.call(request.AllBrokers())
		return c
	}
	openAll := func() {
		for range s.size {
			open()
		}
	}
	return []row{
		all("open all", openAll, allocated, peakMemory).once(),
		idle("idle", cpu),
		one("open and close one", func() { open().client.Close() }, cpu).times(30),
		one("log in with TLS and SCRAM", n.login, cpu).times(2),
		one("scrape", s.page("/metrics"), allocated).after(expireFindings),
		all("console: clients", s.page("/clients"), allocated),
	}
}

// fetchSessions fills a cache of that many slots.
func fetchSessions(s *subject) []row {
	n := s.addNode(fmt.Sprintln("max.incremental.fetch.session.cache.slots =", s.size))
	n.createTopics(layout{partitions: 1}, "topic")
	full := request.Leader(nil, "topic", 0).FetchRequest(0, -1)
	full.SessionEpoch = 0 // asks for a session
	incremental := kmsg.NewPtrFetchRequest()
	for range s.size {
		incremental.SessionID = n.call(full).(*kmsg.FetchResponse).SessionID
		if incremental.SessionID == 0 {
			s.must(errors.New("a fetch got no session, although the cache has a free slot"))
		}
	}
	incremental.SessionEpoch = 0
	fetchInSession := func() {
		incremental.SessionEpoch++
		n.call(incremental)
	}
	return []row{
		one("fetch in a session", fetchInSession, cpu).times(200),
		one("ask the full cache for a session", n.request(full), cpu).times(200),
	}
}
