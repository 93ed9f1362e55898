package embed

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/kalda/kalda/internal/security/jaas"
	"github.com/kalda/kalda/internal/security/zkauth"
)

// ZooKeeperMode runs Kafka in ZooKeeper mode, with an ensemble's [Cluster.ClientSettings]: its addresses, its
// CAFile and its login. For a chroot, [Set] zookeeper.connect after this option.
func ZooKeeperMode(ensemble ClientSettings) Option {
	settings := []string{"zookeeper.connect=" + strings.Join(ensemble.Addrs, ",")}
	if ensemble.TLS != nil || ensemble.CAFile != "" {
		settings = append(settings, "zookeeper.ssl.client.enable=true",
			"zookeeper.ssl.truststore.type=PEM", "zookeeper.ssl.truststore.location="+ensemble.CAFile)
	}
	return func(o *options) {
		o.ensemble = &ensemble
		o.settings = append(o.settings, settings...)
	}
}

// writeZooKeeperLogin writes a broker's JAAS file, and returns the system properties that name it.
func (c *Cluster) writeZooKeeperLogin(id int) (map[string]string, error) {
	if c.ensemble == nil || c.ensemble.User == "" {
		return nil, nil
	}
	return c.writeJAAS(id, "Client", jaasLogin(login{c.ensemble.User, c.ensemble.Password}))
}

// writeJAAS writes a node's JAAS file with one section for DIGEST-MD5.
func (c *Cluster) writeJAAS(id int, section, options string) (properties map[string]string, err error) {
	file := filepath.Join(c.folder.Dir, fmt.Sprintf("%s-%d.jaas", c.kind.name, id))
	text := fmt.Sprintf("%s { %s required %s; };", section, zkauth.DigestLoginModule, options)
	return map[string]string{jaas.ConfigProperty: file}, os.WriteFile(file, []byte(text), 0o600)
}
