//go:build processes

package lifecycle

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kalda/kalda/test/operator"
	"github.com/kalda/kalda/test/suite"
)

// The ports of a node that kalda init has configured.
const (
	clientPort      = "9092"
	replicationPort = "9091"
	quorumPort      = "9093"
	consolePort     = "9404"
	registryPort    = "8081"
)

// clientLimit is how long a client may retry one operation. It is the default of Java's consumer and admin client.
const clientLimit = time.Minute

func (s *site) passwordOf(user string) string {
	if user != "admin" {
		return user + "-secret"
	}
	return s.Password("admin.properties")
}

// metadataAge is how long a client remembers a broker that has left. The usual five minutes are a whole life here.
const metadataAge = 5 * time.Second

func (s *site) bootstrapServers() (addresses []string) {
	for _, n := range s.members() {
		addresses = append(addresses, n.address(clientPort))
	}
	return addresses
}

func (s *site) newClient(user string, options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options,
		kgo.SeedBrokers(s.bootstrapServers()...), kgo.Dialer(s.Dial),
		operator.Login(user, s.passwordOf(user)),
		kgo.MetadataMinAge(250*time.Millisecond), kgo.MetadataMaxAge(metadataAge), kgo.RetryTimeout(clientLimit),
		kgo.ClientID(user), kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
	suite.Must(s.T, err)
	return client
}

// newWebClient connects anew for each request, and so checks the server's certificate each time.
func (s *site) newWebClient() *http.Client {
	transport := &http.Transport{DialTLSContext: s.Dial, DisableKeepAlives: true}
	return &http.Client{Transport: transport, Timeout: clientLimit}
}

func (n *node) withRegistry(user string, request func(*sr.Client) error) error {
	client, err := sr.NewClient(sr.URLs("https://"+n.address(registryPort)),
		sr.HTTPClient(n.site.newWebClient()), sr.BasicAuth(user, n.site.passwordOf(user)))
	if err == nil {
		err = request(client)
	}
	if err != nil {
		return fmt.Errorf("the registry of %s: %w", n.Name, err)
	}
	return nil
}

// withRegistry tries each node once, as a serializer does with its URLs. A status below 500 is final.
func (s *site) withRegistry(user string, first int, request func(*sr.Client) error) (failures error) {
	nodes := s.members()
	for i := range nodes {
		err := nodes[(first+i)%len(nodes)].withRegistry(user, request)
		refusal, answered := errors.AsType[*sr.ResponseError](err)
		if err == nil || answered && refusal.StatusCode < http.StatusInternalServerError {
			return err
		}
		failures = errors.Join(failures, err)
	}
	return failures
}
