package node

import (
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/transport"
)

// hostNameFile holds the machine's host name and the full name that was last found for it.
const hostNameFile = ".kalda_host_name"

// hostOf returns the host that the operator named, or else this machine's fully qualified name, as Apache
// Kafka does. Under Kubernetes, other pods cannot resolve the short one.
func (n *Node) hostOf(configured string) string {
	if configured != "" {
		return configured
	}
	n.hostNameOnce.Do(func() {
		host, err := os.Hostname()
		if err != nil {
			host = "localhost"
		}
		full, err := transport.FullName(n.running, net.DefaultResolver, host)
		n.hostName = n.rememberFullName(host, full, err)
	})
	return n.hostName
}

// rememberFullName stores and returns the result of a lookup. After a failure it returns the previous result,
// so that a start while the name service is down does not replace an address that works.
func (n *Node) rememberFullName(host, full string, lookupErr error) string {
	file := filepath.Join(n.cfg.MetadataLogDir, hostNameFile)
	stored, _ := vfs.ReadFile(n.fs, file)
	previous := host
	if names := strings.Fields(string(stored)); len(names) == 2 && names[0] == host {
		previous = names[1]
	}
	if lookupErr != nil {
		n.log.Warn("cannot look up this machine's full name; set advertised.listeners if others cannot connect",
			"advertised", previous, "error", lookupErr)
		return previous
	}
	if full != previous {
		if err := vfs.WriteFile(n.fs, file, []byte(host+" "+full+"\n")); err != nil {
			n.log.Warn("cannot store this machine's full name", "file", file, "error", err)
		}
	}
	return full
}
