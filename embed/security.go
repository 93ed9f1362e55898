package embed

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/kalda/kalda/internal/security/authority"
)

// TLS has the nodes serve clients only over TLS, with a certificate for 127.0.0.1 and localhost from an
// authority that each cluster makes anew. Clients need no certificate. [Cluster.ClientSettings] returns what
// they must trust.
func TLS() Option { return func(o *options) { o.tls = true } }

// User adds a user, and makes the cluster refuse clients that do not log in. Kafka accepts the mechanisms
// PLAIN, SCRAM-SHA-256 and SCRAM-SHA-512, and ZooKeeper accepts DIGEST-MD5. Kafka stores SCRAM logins, so
// they stay in the data of [Dir].
func User(name, password string) Option {
	return func(o *options) { o.users = append(o.users, login{name, password}) }
}

type login struct{ name, password string }

// ClientSettings are what a client needs to reach a cluster.
type ClientSettings struct {
	Addrs []string
	// TLS trusts the cluster, and CAFile names the authority's certificate in PEM. They are empty without the
	// option TLS.
	TLS    *tls.Config
	CAFile string
	// Mechanism is SCRAM-SHA-512 for Kafka, DIGEST-MD5 for ZooKeeper, and empty without a user.
	Mechanism, User, Password string
	// Java and Librdkafka hold all of the above as the properties of those Kafka clients. They are nil for
	// ZooKeeper.
	Java, Librdkafka map[string]string
}

// ClientSettings returns the settings that match the options [TLS] and [User], for one of those users, or for
// no login if the name is empty. The caller may change the result.
func (c *Cluster) ClientSettings(user string) (ClientSettings, error) {
	s := ClientSettings{Addrs: c.Addrs()}
	if user != "" {
		i := c.userIndex(user)
		if i < 0 {
			return ClientSettings{}, c.wrap(fmt.Errorf("no option User names %q", user))
		}
		s.Mechanism, s.User, s.Password = c.kind.mechanism, user, c.users[i].password
	}
	if c.tls {
		s.TLS = &tls.Config{RootCAs: c.roots.Clone(), ServerName: loopback, MinVersion: tls.VersionTLS12}
		s.CAFile = c.caFile()
	}
	if c.kind.hasTopics {
		s.Java, s.Librdkafka = kafkaClientProperties(s)
	}
	return s, nil
}

func (o *options) userIndex(name string) int {
	return slices.IndexFunc(o.users, func(u login) bool { return u.name == name })
}

func (o *options) checkUsers() error {
	for i, u := range o.users {
		text := u.name + " " + u.password
		switch {
		case u.name == "" || u.password == "":
			return fmt.Errorf("user %q needs a name and a password", u.name)
		case u.name == nodeUser:
			return fmt.Errorf("user %q is the nodes' own login", u.name)
		case o.userIndex(u.name) != i:
			return fmt.Errorf("user %q is given twice", u.name)
		case strings.ContainsFunc(text, unicode.IsControl) || strings.Contains(text, "${"):
			return fmt.Errorf(`user %q: a name or password cannot contain a control character or "${"`, u.name)
		}
	}
	return nil
}

func (c *Cluster) caFile() string  { return filepath.Join(c.folder.Dir, "ca.pem") }
func (c *Cluster) keyFile() string { return filepath.Join(c.folder.Dir, "server.pem") }

// prepareTLS writes a new authority's certificate, and the key store that all nodes share.
func (c *Cluster) prepareTLS() error {
	now := time.Now()
	ca, err := authority.New("Embedded Kalda", now)
	if err != nil {
		return err
	}
	keyStore, err := ca.Issue(nodeUser, loopback, now, ca.Expiry(), "localhost")
	if err != nil {
		return err
	}
	c.roots = x509.NewCertPool()
	c.roots.AppendCertsFromPEM(ca.Certificates())
	return errors.Join(
		os.WriteFile(c.caFile(), ca.Certificates(), 0o644),
		os.WriteFile(c.keyFile(), keyStore, 0o600))
}

// jaasUsers returns the options with which a server's login module lists its users.
func jaasUsers(users []login) string {
	var options []string
	for _, u := range users {
		options = append(options, jaasQuote("user_"+u.name)+"="+jaasQuote(u.password))
	}
	return strings.Join(options, " ")
}

// jaasLogin returns the options with which a client's login module logs in.
func jaasLogin(u login) string {
	return "username=" + jaasQuote(u.name) + " password=" + jaasQuote(u.password)
}

func jaasQuote(text string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(text) + `"`
}
