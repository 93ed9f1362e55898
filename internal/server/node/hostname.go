package node

import (
	"context"
	"net"
	"strings"
	"sync"
	"time"
)

const hostLookupTimeout = 2 * time.Second

// qualifiedHostName is this machine's name with its domain, which Apache Kafka advertises too. Under
// Kubernetes, other pods cannot resolve the short one.
var qualifiedHostName = sync.OnceValue(func() string {
	return qualify(hostOf(""), net.DefaultResolver.LookupCNAME)
})

// qualify returns the canonical name of host if that only adds a domain, and otherwise host.
func qualify(host string, lookup func(context.Context, string) (string, error)) string {
	ctx, cancel := context.WithTimeout(context.Background(), hostLookupTimeout)
	defer cancel()
	name, err := lookup(ctx, host)
	if name = strings.TrimSuffix(name, "."); err == nil && strings.HasPrefix(name, host+".") {
		return name
	}
	return host
}
