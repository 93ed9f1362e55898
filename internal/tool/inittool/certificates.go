package inittool

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/setup"
	"github.com/kalda/kalda/internal/security/authority"
	"github.com/kalda/kalda/internal/security/certs"
)

const passwordVariable = "KALDA_CA_KEY_PASSWORD"

// audience says who trusts an authority.
type audience string

const (
	clients audience = "clients"
	peers   audience = "peers"
)

func (a audience) file(generation int, extension string) string {
	return fmt.Sprintf("%s/%s-%d.%s", authorityDir, a, generation, extension)
}

func clientFile(name string) string { return clientsDir + "/" + name + ".pem" }

// makeAuthorities plans the newest generation of both authorities.
func (c *change) makeAuthorities() (err error) {
	if c.peersCA, err = c.generateAuthority(peers); err != nil {
		return err
	}
	switch c.options.Count("ca-cert", "ca-key") {
	case 0:
		c.clientsCA, err = c.generateAuthority(clients)
		return err
	case 1:
		return errors.New("your own authority needs both --ca-cert and --ca-key")
	}
	c.clientsCA, err = c.readAuthority(c.options.ValueOr("ca-cert", ""), c.options.ValueOr("ca-key", ""))
	if err != nil {
		return err
	}
	c.put(clients.file(c.Rotation.Newest, "crt"), string(c.clientsCA.Certificates()))
	if !c.clientsCA.HasRoot() {
		c.sayf("Warning: --ca-cert lacks the root of its chain, and so does %s. "+
			"Give clients the root instead: those that use OpenSSL, such as librdkafka, need it.", c.path(trustFile))
	}
	// A rotation must not begin with an authority that cannot complete it.
	for _, n := range c.Cluster.Nodes {
		if _, _, err := c.issueNodeKeys(n); err != nil {
			return err
		}
	}
	return nil
}

func (c *change) authorityName(of audience, generation int) string {
	return fmt.Sprintf("Kalda %s %s CA %d", c.Cluster.ID, of, generation)
}

func (c *change) generateAuthority(of audience) (*authority.Authority, error) {
	generation := c.Rotation.Newest
	a, err := authority.New(c.authorityName(of, generation), c.now)
	if err != nil {
		return nil, err
	}
	key, err := a.Key()
	c.put(of.file(generation, "key"), string(key))
	c.put(of.file(generation, "crt"), string(a.Certificates()))
	return a, err
}

// loadAuthorities loads the generation that signs.
func (c *change) loadAuthorities() (err error) {
	generation := c.Rotation.Signing
	if name := c.missingFile(generation); name != "" {
		return c.lostAuthorityError(name)
	}
	c.peersCA, err = c.readAuthority(c.path(peers.file(generation, "crt")), c.path(peers.file(generation, "key")))
	if err != nil {
		return err
	}
	cert, key := clients.file(generation, "crt"), clients.file(generation, "key")
	if !c.exists(key) && !c.options.Has("ca-key") {
		return fmt.Errorf("pass the key of the authority in %s with --ca-key", c.path(cert))
	}
	c.clientsCA, err = c.readAuthority(c.path(cert), c.options.ValueOr("ca-key", c.path(key)))
	return err
}

// readAuthority also shortens the life of new certificates to that of the authority.
func (c *change) readAuthority(certPath, keyPath string) (*authority.Authority, error) {
	chain, err := certs.Store{Path: certPath}.Trusted()
	if err != nil {
		return nil, err
	}
	key, err := certs.LoadPrivateKey(keyPath, c.env.Getenv(passwordVariable))
	if err != nil {
		return nil, err
	}
	a, err := authority.From(chain, key)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", certPath, err)
	}
	if a.Expiry().Before(c.now) {
		return nil, fmt.Errorf("%s expired on %s: use a valid authority, which --renew-authority gives to a cluster",
			certPath, a.Expiry().Format(time.DateOnly))
	}
	if a.Expiry().Before(c.expiry) {
		c.expiry = a.Expiry()
		c.sayf("Warning: %s expires on %s. Replace it with --renew-authority before then.",
			certPath, c.expiry.Format(time.DateOnly))
	}
	return a, nil
}

// serverName is not the host, because a common name has at most 64 characters.
func (c *change) serverName(n setup.Node) string {
	return fmt.Sprintf("server-%d-%s", n.ID, c.Cluster.ID)
}

// issueNodeKeys returns key stores for the node's host, and for the hosts that its file advertises.
func (c *change) issueNodeKeys(n setup.Node) (server, peer []byte, err error) {
	settings, err := c.settings(c.configFile(n))
	if err != nil && c.exists(c.configFile(n)) {
		return nil, nil, err
	}
	forClients, forPeers := n.Aliases(settings)
	server, err = c.clientsCA.Issue(c.serverName(n), n.Host, c.now, c.expiry, forClients...)
	if err != nil {
		return nil, nil, err
	}
	peer, err = c.peersCA.Issue(c.Cluster.PeerName(), n.Host, c.now, c.expiry, forPeers...)
	return server, peer, err
}

func (c *change) putNodeKeys(n setup.Node) error {
	server, peer, err := c.issueNodeKeys(n)
	if err != nil {
		return err
	}
	c.put(n.Host+"/"+n.Stores().ServerKey, string(server))
	c.put(n.Host+"/"+n.Stores().PeerKey, string(peer))
	return nil
}

func (c *change) putClientKeys(names []string) error {
	for _, name := range names {
		subject := name
		if name == setup.AdminUser {
			subject = c.Cluster.AdminName()
		}
		key, err := c.clientsCA.Issue(subject, "", c.now, c.expiry)
		if err != nil {
			return err
		}
		c.put(clientFile(name), string(key))
	}
	return nil
}

// trusted returns the certificates of all generations that are trusted.
func (c *change) trusted(by audience) (string, error) {
	oldest, err := c.authorityCertificates(by, c.Rotation.Oldest)
	if err != nil {
		return "", err
	}
	newest, err := c.authorityCertificates(by, c.Rotation.Newest)
	if newest == oldest {
		return newest, err
	}
	return oldest + newest, err
}

// putTrust plans every trust store, and updates the administrator's file.
func (c *change) putTrust() error {
	forClients, err := c.trusted(clients)
	if err != nil {
		return err
	}
	forPeers, err := c.trusted(peers)
	if err != nil {
		return err
	}
	c.put(trustFile, forClients)
	for _, n := range c.Cluster.Nodes {
		c.put(n.Host+"/"+n.Stores().ClientsTrust, forClients)
		c.put(n.Host+"/"+n.Stores().PeersTrust, forPeers)
	}
	if c.Cluster.ZooKeeper {
		return nil
	}
	admin, _ := c.settings(adminFile) // The operator may have taken it away.
	settings := append(c.Cluster.ClientSettings(forClients), c.Cluster.RegistrySettings(admin)...)
	return c.update(adminFile, settings)
}

func (c *change) renew() error {
	if err := c.loadAuthorities(); err != nil {
		return err
	}
	for _, n := range c.Cluster.Nodes {
		if err := c.putNodeKeys(n); err != nil {
			return err
		}
	}
	c.reportExpiry()
	c.reportCopyStores()
	if len(c.Clients) > 0 {
		c.sayf("Give each client its new file from %s.", c.path(clientsDir))
	}
	return c.putClientKeys(c.Clients)
}

func (c *change) renewAuthority() error {
	step := c.options.ValueOr("renew-authority", "")
	if step == setup.StepTrust && c.hasLostNextAuthority() {
		c.Rotation.Newest++ // A new number leaves the files of the lost generation, and their backups, alone.
	} else if err := c.Rotation.Take(step); err != nil {
		return err
	}
	if step != setup.StepTrust && c.options.Has("ca-cert") {
		return errors.New("the step trust has chosen the new authority: leave out --ca-cert")
	}
	switch step {
	case setup.StepTrust:
		isOwn, err := c.hasOwnAuthority(c.Rotation.Signing)
		if err != nil {
			return err
		}
		if isOwn && !c.options.Has("ca-cert") {
			return errors.New("the cluster has your own authority: name the next with --ca-cert and --ca-key")
		}
		if err := c.makeAuthorities(); err != nil {
			return err
		}
		c.reportCopyStores()
		c.sayf("Give %s to every client and to Prometheus.", c.path(trustFile))
		if !c.Cluster.ZooKeeper && c.exists(adminFile) {
			c.sayf("Give the new %s to the administrators.", c.path(adminFile))
		}
		c.reportClientFiles()
	case setup.StepSign:
		if err := c.renew(); err != nil {
			return err
		}
	case setup.StepRetire:
		c.reportCopyStores()
		c.sayf("%s now holds only the new authority.", c.path(trustFile))
		c.reportClientFiles()
		return c.putTrust()
	}
	c.sayf("Only when all have their files, run: %s",
		c.signingCommand("--renew-authority "+c.Rotation.NextStep()))
	return c.putTrust()
}

func (c *change) reportClientFiles() {
	if !c.Cluster.ZooKeeper {
		c.sayf("Saved profiles and the files of kalda users have their own copy. For each, run: "+
			"kalda profile trust NAME_OR_FILE %s", c.path(trustFile))
	}
}

func (c *change) addClient() error {
	name := c.options.ValueOr("client", "")
	switch {
	case !c.Cluster.ZooKeeper:
		return errors.New("a Kafka client logs in with a password: add a user with kalda users create")
	case !setup.IsPlainName(name):
		return fmt.Errorf("the name %q must have 1 to 64 letters, digits, dots or hyphens", name)
	case slices.Contains(c.Clients, name) || c.exists(clientFile(name)):
		return fmt.Errorf("%s has a certificate already, which --renew renews", name)
	}
	if err := c.loadAuthorities(); err != nil {
		return err
	}
	c.Clients = append(c.Clients, name)
	c.sayf("Wrote %s. In ACLs, this client is x509:CN=%s.", c.path(clientFile(name)), name)
	settings := clientsDir + "/" + name + ".properties"
	if !c.exists(settings) { // The operator may have written one.
		if err := c.putClientSettings(settings, name); err != nil {
			return err
		}
		c.sayf("Java's client, Curator and zkCli read %s.", c.path(settings))
	}
	return c.putClientKeys([]string{name})
}
