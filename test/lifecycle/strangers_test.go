//go:build processes

package lifecycle

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/operator"
)

// stranger is somebody who must learn nothing about the orders. It may have a login, or a certificate.
type stranger struct {
	name           string
	user, password string
	certificates   []tls.Certificate
	plaintext      bool
	ports          []string
}

var (
	loginPorts = []string{clientPort, consolePort, registryPort}
	nodePorts  = []string{replicationPort, quorumPort}
	allPorts   = []string{clientPort, consolePort, registryPort, replicationPort, quorumPort}
)

var errGotIn = errors.New("got in")

// usualStrangers are those of every site.
func (s *site) usualStrangers() []stranger {
	return []stranger{
		{name: "a client without TLS", plaintext: true, ports: allPorts},
		{name: "a client without a login", ports: allPorts},
		{name: "a wrong password", user: "admin", password: "wrong", ports: loginPorts},
		{name: "a user without rights", user: visitor, password: s.passwordOf(visitor), ports: loginPorts},
		{name: "a certificate of the clients' authority", certificates: s.certificate("server"), ports: nodePorts},
	}
}

// certificate loads the "server" or the "peer" certificate of a node.
func (s *site) certificate(kind string) []tls.Certificate {
	return []tls.Certificate{s.members()[0].certificate(kind)}
}

// checkStrangers tries each stranger on each node. A port that is closed proves nothing, and is an error too.
func (s *site) checkStrangers() error {
	return launch.Each(s.members(), func(n *node) (faults error) {
		for _, who := range s.strangers {
			err := launch.Each(who.ports, func(port string) error { return who.try(s.Ctx, n, port) })
			faults = errors.Join(faults, err)
		}
		return faults
	})
}

// watchStart has the strangers try a node until ctx ends. A node that starts does not know the ACLs yet.
func (n *node) watchStart(ctx context.Context) error {
	for ctx.Err() == nil {
		for _, who := range n.site.strangers {
			if err := who.try(ctx, n, who.ports[0]); errors.Is(err, errGotIn) {
				return err
			}
		}
		sleep(ctx, 200*time.Millisecond)
	}
	return nil
}

// try returns nil if the stranger reaches the port and is refused.
func (who stranger) try(ctx context.Context, n *node, port string) error {
	if port == quorumPort && !n.voter {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, clientLimit)
	defer cancel()
	address := n.address(port)
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	conn.Close()
	var admitted bool
	switch port {
	case consolePort:
		admitted = who.readsPage(ctx, address+"/topics") || who.readsPage(ctx, address+"/metrics")
	case registryPort:
		admitted = who.readsPage(ctx, address+"/subjects")
	default:
		admitted = who.getsAnswer(ctx, address, port)
	}
	if admitted {
		return fmt.Errorf("%s %w at %s", who.name, errGotIn, address)
	}
	return ctx.Err()
}

// tlsConfig accepts any server, and offers the certificate whatever the server asks for. So only the server can
// refuse.
func (who stranger) tlsConfig() *tls.Config {
	config := &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}}
	if len(who.certificates) > 0 {
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &who.certificates[0], nil
		}
	}
	return config
}

// getsAnswer reports whether the clients' port describes the orders, or a port for nodes answers at all.
func (who stranger) getsAnswer(ctx context.Context, address, port string) bool {
	options := []kgo.Opt{kgo.SeedBrokers(address), kgo.RequestRetries(0)}
	if !who.plaintext {
		options = append(options, kgo.DialTLSConfig(who.tlsConfig()))
	}
	if who.user != "" {
		options = append(options, operator.Login(who.user, who.password))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		panic(err) // The options are constant.
	}
	defer client.Close()
	broker := client.SeedBrokers()[0]
	if port != clientPort {
		_, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, broker)
		return err == nil
	}
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: new(orders)}}
	response, err := request.RequestWith(ctx, broker)
	return err == nil && len(response.Topics[0].Partitions) > 0
}

// readsPage reports whether a page names the orders.
func (who stranger) readsPage(ctx context.Context, page string) bool {
	scheme := "https://"
	if who.plaintext {
		scheme = "http://"
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+page, nil)
	if err != nil {
		panic(err) // The pages are constant.
	}
	if who.user != "" {
		request.SetBasicAuth(who.user, who.password)
	}
	transport := http.Transport{TLSClientConfig: who.tlsConfig(), DisableKeepAlives: true, DisableCompression: true}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return strings.Contains(string(body), orders)
}
