package embed_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kalda/kalda/embed"
	"github.com/kalda/kalda/internal/security/jaas"
	"github.com/kalda/kalda/internal/zkclient"
)

const awkwardPassword = ` a"b\c;d=é, `

func settingsOf(t *testing.T, c *embed.Cluster, user string) embed.ClientSettings {
	t.Helper()
	s, err := c.ClientSettings(user)
	must(t, err)
	return s
}

func clientOf(t *testing.T, c *embed.Cluster, user string, opts ...kgo.Opt) *kgo.Client {
	s := settingsOf(t, c, user)
	if s.TLS != nil {
		opts = append(opts, kgo.DialTLSConfig(s.TLS))
	}
	if user != "" {
		opts = append(opts, kgo.SASL(scram.Auth{User: s.User, Pass: s.Password}.AsSha512Mechanism()))
	}
	client := newClient(t, c, opts...)
	t.Cleanup(client.Close)
	return client
}

func sessionOf(t *testing.T, s embed.ClientSettings) *zkclient.Session {
	properties := map[string]string{}
	if s.User != "" {
		file := filepath.Join(t.TempDir(), "jaas")
		const section = "Client { org.apache.zookeeper.server.auth.DigestLoginModule required username=%q password=%q; };"
		must(t, os.WriteFile(file, fmt.Appendf(nil, section, s.User, s.Password), 0o600))
		properties[jaas.ConfigProperty] = file
	}
	security, err := zkclient.LoadSecurity(properties, nil, slog.New(slog.DiscardHandler))
	must(t, err)
	if s.TLS != nil {
		security.TLS = func(string) *tls.Config { return s.TLS }
	}
	session := zkclient.Open(zkclient.Config{Servers: s.Addrs, Security: security})
	t.Cleanup(session.Close)
	return session
}

func TestSecuredRegistry(t *testing.T) {
	for _, users := range [][]embed.Option{nil, {embed.User("app", "x")}} {
		c := embed.Kafka(t, append(users, embed.TLS(), embed.SchemaRegistry())...)
		client := http.Client{Transport: &http.Transport{TLSClientConfig: settingsOf(t, c, "").TLS}}
		url := c.SchemaRegistryURLs()[0] + "/subjects"
		statuses := map[string]int{url: http.StatusOK}
		if users != nil {
			statuses[url] = http.StatusUnauthorized
			statuses[strings.Replace(url, "//", "//app:x@", 1)] = http.StatusOK
		}
		for url, want := range statuses {
			resp, err := client.Get(url)
			must(t, err)
			resp.Body.Close()
			if resp.StatusCode != want {
				t.Errorf("%s: %s, want %d", url, resp.Status, want)
			}
		}
		client.CloseIdleConnections()
	}
}

func TestTopic_OnListenerSecuredBySet(t *testing.T) {
	c := embed.Kafka(t, embed.Topic("orders", 1),
		embed.Set("listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"),
		embed.Set("inter.broker.listener.name", "PLAINTEXT"),
		embed.Set("sasl.enabled.mechanisms", "PLAIN"), embed.Set("sasl.mechanism.inter.broker.protocol", "PLAIN"),
		embed.Set("listener.name.plaintext.plain.sasl.jaas.config",
			`org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b" user_a="b";`))
	if err := c.CreateTopic(deadline(t), "orders", 1); !errors.Is(err, embed.ErrTopicExists) {
		t.Errorf("creating the topic again: %v", err)
	}
}

func TestSecuredZooKeeper(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		c := embed.ZooKeeper(t, embed.Nodes(nodes), embed.TLS(), embed.User("app", awkwardPassword))
		identities, err := sessionOf(t, settingsOf(t, c, "app")).WhoAmI(deadline(t))
		if err != nil || !strings.Contains(fmt.Sprint(identities), "sasl app") {
			t.Errorf("%d nodes: the user is %v, %v", nodes, identities, err)
		}
		if _, _, err := sessionOf(t, settingsOf(t, c, "")).Get(deadline(t), "/", false); err == nil {
			t.Errorf("%d nodes: a client without a login was served", nodes)
		}
	}
}

func TestPorts(t *testing.T) {
	for name, start := range kinds {
		holder := embed.ZooKeeper(t) // It keeps its port reserved while it is stopped.
		port := embed.Ports(int(netip.MustParseAddrPort(holder.Addr()).Port()))
		if _, err := start(deadline(t), port); !strings.Contains(fmt.Sprint(err), holder.Addr()) {
			t.Errorf("%s on a port that is in use: %v", name, err)
		}
		must(t, holder.Kill())
		c, err := start(deadline(t), port)
		must(t, err)
		if c.Addr() != holder.Addr() {
			t.Errorf("%s serves on %s, want %s", name, c.Addr(), holder.Addr())
		}
		must(t, c.Close())
	}
}

func TestSecurityAndPorts_Errors(t *testing.T) {
	for want, option := range map[string]embed.Option{
		"needs a name and a password":   embed.User("b", ""),
		`user "a" is given twice`:       embed.User("a", "y"),
		"control character":             embed.User("b", "x\n"),
		"no option User names":          embed.Allow("b", "topic:t", "Read"),
		"a resource is topic:NAME":      embed.Allow("a", "t", "Read"),
		"names no operation":            embed.Allow("a", "topic:t"),
		`"Write" is neither All nor`:    embed.Allow("a", "group:g", "Write"),
		"2 ports are given for 1 nodes": embed.Ports(1, 2),
		"ClientSettings of an ensemble": embed.ZooKeeperMode(embed.ClientSettings{}),
		"invalid port 0":                embed.Ports(0),
	} {
		_, err := embed.StartKafka(deadline(t), embed.User("a", "x"), option)
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestTLS_CoversLocalhost(t *testing.T) {
	for _, c := range []*embed.Cluster{embed.Kafka(t, embed.TLS()), embed.ZooKeeper(t, embed.TLS())} {
		s := settingsOf(t, c, "")
		s.TLS.ServerName = "localhost"
		dialer := tls.Dialer{Config: s.TLS}
		conn, err := dialer.DialContext(deadline(t), "tcp", s.Addrs[0])
		must(t, err)
		must(t, conn.Close())
	}
}
