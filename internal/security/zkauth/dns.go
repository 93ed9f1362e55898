package zkauth

import (
	"context"
	"net"
	"slices"
	"strings"
	"time"
)

const dnsTimeout = 5 * time.Second

// CanonicalHost returns the name that reverse DNS gives for a host or address, or else host itself. As in
// Java, the name must resolve back to the address, because whoever owns an address can give it any name.
func CanonicalHost(ctx context.Context, host string) string {
	ctx, cancel := context.WithTimeout(ctx, dnsTimeout)
	defer cancel()
	addrs, err := net.DefaultResolver.LookupHost(ctx, host)
	if err != nil || len(addrs) == 0 {
		return host
	}
	// Java prefers IPv4.
	addr := addrs[max(0, slices.IndexFunc(addrs, func(a string) bool { return !strings.Contains(a, ":") }))]
	names, _ := net.DefaultResolver.LookupAddr(ctx, addr)
	for _, name := range names {
		if confirmed, _ := net.DefaultResolver.LookupHost(ctx, name); slices.Contains(confirmed, addr) {
			return strings.TrimSuffix(name, ".")
		}
	}
	return host
}
