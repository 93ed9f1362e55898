package zkauth

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/transport"
)

const dnsTimeout = 5 * time.Second

var errNoCanonicalName = errors.New("no confirmed name in reverse DNS")

// CanonicalHost returns the name that reverse DNS gives for a host or address, or else host itself. As in
// Java, the name must resolve back to the address, because whoever owns an address can give it any name.
func CanonicalHost(ctx context.Context, host string) string {
	ctx, cancel := context.WithTimeout(ctx, dnsTimeout)
	defer cancel()
	if names, err := canonicalNames.Resolve(ctx, host); err == nil {
		return names[0]
	}
	return host
}

// canonicalNames keeps a slow answer for the next handshake, because three lookups may not fit into one.
var canonicalNames = transport.NewResolver(lookupCanonicalName)

func lookupCanonicalName(ctx context.Context, host string) ([]string, error) {
	addrs, err := transport.LookupHost(ctx, host)
	if err != nil || len(addrs) == 0 {
		return nil, errNoCanonicalName
	}
	// Java prefers IPv4.
	addr := addrs[max(0, slices.IndexFunc(addrs, func(a string) bool { return !strings.Contains(a, ":") }))]
	names, _ := net.DefaultResolver.LookupAddr(ctx, addr)
	for _, name := range names {
		if confirmed, _ := net.DefaultResolver.LookupHost(ctx, name); slices.Contains(confirmed, addr) {
			return []string{strings.TrimSuffix(name, ".")}, nil
		}
	}
	return []string{host}, nil // An answer, so that it too is kept if it was slow.
}
