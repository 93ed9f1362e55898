package inittool

import (
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha512"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/setup"
	"github.com/kalda/kalda/internal/kafka/storage"
	"github.com/kalda/kalda/internal/tool/storagetool"
)

// create plans a new cluster.
func (c *change) create() error {
	entries, err := os.ReadDir(c.path("."))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if c.exists(stateFile) {
		return fmt.Errorf("%s is not empty: it holds a cluster, which --add, --replace and --renew change; "+
			"for another cluster, name a new folder", c.root)
	}
	if len(entries) > 0 {
		return fmt.Errorf("%s is not empty: name a new folder", c.root)
	}
	if err := c.chooseLayout(); err != nil {
		return err
	}
	if err := c.makeAuthorities(); err != nil {
		return err
	}
	for _, n := range c.Cluster.Nodes {
		if err := c.putNode(n, c.Cluster.Settings(n)); err != nil {
			return err
		}
	}
	if c.Cluster.ZooKeeper {
		err = c.putZooKeeperLogins()
	} else {
		err = c.putKafkaLogins()
	}
	if err != nil {
		return err
	}
	c.reportStart(c.Cluster.Nodes)
	c.reportUse()
	return c.putTrust()
}

func (c *change) chooseLayout() error {
	o := c.options
	nodes, err := setup.ParseNodes(o.ValueOr("nodes", ""))
	if err != nil {
		return err
	}
	c.Version = stateVersion
	c.Rotation = setup.Rotation{Oldest: 1, Signing: 1, Newest: 1}
	c.Cluster = setup.Cluster{
		ID: storage.RandomUUID(), ZooKeeper: o.Has("zookeeper"),
		BindHost: o.Has("bind-host"), SchemaRegistry: o.Has("schema-registry"),
	}
	c.Cluster.OpenConsole = !c.Cluster.ZooKeeper && !setup.WaivesLogin(o.AllValues("override"))
	if c.Cluster.PortOffset, err = o.Int("port-offset", 0); err != nil {
		return err
	}
	data := "/var/lib/kalda"
	if nodes[0].IsLoopback() {
		data = c.path(dataDir + "/" + setup.HostPlaceholder)
	}
	if c.Cluster.DataDir, err = absolute(o.ValueOr("data", data)); err != nil {
		return err
	}
	if c.Cluster.ConfigDir, err = absolute(o.ValueOr("config-dir", "")); err != nil {
		return err
	}
	return c.Cluster.Found(nodes)
}

// absolute leaves a Unix path alone on Windows too, since the path may be for another machine.
func absolute(path string) (string, error) {
	switch {
	case strings.HasPrefix(path, "~"):
		return "", fmt.Errorf("a server does not expand the ~ in %s: write the whole path", path)
	case path == "" || strings.HasPrefix(path, "/"):
		return strings.TrimSuffix(path, "/"), nil
	}
	return filepath.Abs(path)
}

// putKafkaLogins plans the first users' files, and the founding file that creates those users.
func (c *change) putKafkaLogins() error {
	adminPassword, monitorPassword := rand.Text(), rand.Text()
	c.put(adminFile, setup.AdminLogin(adminPassword).String())
	c.putPrometheusJob("kafka",
		fmt.Sprintf("    basic_auth:\n      username: %s\n      password: %q", setup.MonitorUser, monitorPassword))
	admin, err := scramArgument(setup.AdminUser, adminPassword)
	if err != nil {
		return err
	}
	monitor, err := scramArgument(setup.MonitorUser, monitorPassword)
	if err != nil {
		return err
	}
	founding := setup.Founding{Created: c.now.UTC(), Users: []string{admin, monitor}}
	for _, n := range c.Cluster.Voters() {
		voter := fmt.Sprintf("%d@%s:%s", n.ID, c.Cluster.ControllerAddress(n), storage.RandomUUID())
		founding.Voters = append(founding.Voters, voter)
	}
	for _, n := range c.Cluster.Voters() {
		if err := c.putJSON(n.Host+"/"+storagetool.FoundingFile, founding); err != nil {
			return err
		}
	}
	return nil
}

// scramArgument returns a value for --add-scram that does not contain the password itself.
func scramArgument(user, password string) (string, error) {
	salt := []byte(rand.Text())
	salted, err := pbkdf2.Key(sha512.New, password, salt, meta.MinScramIterations, sha512.Size)
	encode := base64.StdEncoding.EncodeToString
	return fmt.Sprintf("%s=[name=%s,iterations=%d,salt=%s,saltedpassword=%s]",
		setup.Mechanism, user, meta.MinScramIterations, encode(salt), encode(salted)), err
}

func (c *change) putZooKeeperLogins() error {
	if err := c.putClientSettings(adminFile, setup.AdminUser); err != nil {
		return err
	}
	c.putPrometheusJob("zookeeper",
		fmt.Sprintf("      cert_file: %s\n      key_file: %[1]s", clientFile(setup.MonitorUser)))
	c.Clients = []string{setup.AdminUser, setup.MonitorUser}
	return c.putClientKeys(c.Clients)
}

// putClientSettings plans a file with which Java's client and the tools log in to an ensemble as that client.
func (c *change) putClientSettings(file, client string) error {
	root, err := filepath.Abs(c.root)
	if err != nil {
		return err
	}
	settings := setup.ZooKeeperClient(filepath.Join(root, clientFile(client)), filepath.Join(root, trustFile))
	c.put(file, settings.String())
	return nil
}
