package node

import (
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
)

const (
	hostLookupTimeout = 2 * time.Second
	hostNameFile      = ".kalda_host_name"
)

// hostOf returns the host that the operator named, or else this machine's fully qualified name, as Apache
// Kafka does. Under Kubernetes, other pods cannot resolve the short one.
func (n *Node) hostOf(configured string) string {
	if configured != "" {
		return configured
	}
	n.hostNameOnce.Do(func() {
		short, err := os.Hostname()
		if err != nil {
			short = "localhost"
		}
		n.hostName = hostQualifier{
			lookup: net.DefaultResolver.LookupCNAME, log: n.log,
			fs: n.fs, file: filepath.Join(n.cfg.MetadataLogDir, hostNameFile),
		}.qualify(short)
	})
	return n.hostName
}

// hostQualifier adds the domain to a host name. It stores the result, so that a start while the name
// service is down does not replace an address that works.
type hostQualifier struct {
	lookup func(context.Context, string) (string, error)
	fs     vfs.FS
	file   string
	log    *slog.Logger
}

// qualify returns the canonical name of host if that only adds a domain, and otherwise host.
func (q hostQualifier) qualify(host string) string {
	if strings.Contains(host, ".") {
		return host
	}
	withDomain := func(name string) string {
		name = strings.TrimSuffix(name, ".")
		if strings.HasPrefix(strings.ToLower(name), strings.ToLower(host)+".") {
			return name
		}
		return host
	}
	stored, _ := vfs.ReadFile(q.fs, q.file)
	previous := withDomain(strings.TrimSpace(string(stored)))

	ctx, cancel := context.WithTimeout(context.Background(), hostLookupTimeout)
	defer cancel()
	canonical, err := q.lookup(ctx, host)
	if err != nil {
		q.log.Warn("cannot look up this machine's domain; set advertised.listeners if others cannot reach the name",
			"advertised", previous, "error", err)
		return previous
	}
	name := withDomain(canonical)
	if name != previous {
		if err := vfs.WriteFile(q.fs, q.file, []byte(name+"\n")); err != nil {
			q.log.Warn("cannot store this machine's name", "file", q.file, "error", err)
		}
	}
	return name
}
