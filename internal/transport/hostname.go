package transport

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"time"
)

const fullNameTimeout = 2 * time.Second

// NameService is the part of net.Resolver that FullName uses.
type NameService interface {
	LookupHost(ctx context.Context, host string) ([]string, error)
	LookupAddr(ctx context.Context, addr string) ([]string, error)
	LookupCNAME(ctx context.Context, host string) (string, error)
}

// FullName returns the name that Java's getCanonicalHostName finds for this machine's host name: the first
// name of its address, if that resolves to the address again. Where Java falls back to the address, the
// result is the canonical name in DNS. It is host if the name found has no domain or is localhost's.
func FullName(ctx context.Context, names NameService, host string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, fullNameTimeout)
	defer cancel()
	name, err := reverseName(ctx, names, host)
	if err == nil && name == "" {
		name, err = names.LookupCNAME(ctx, host)
	}
	name = strings.TrimSuffix(name, ".")
	if err != nil || !strings.Contains(name, ".") || strings.HasPrefix(name, "localhost") {
		return host, err
	}
	return name, nil
}

// reverseName returns the confirmed name of host's first address, preferring IPv4, or "" if there is none.
func reverseName(ctx context.Context, names NameService, host string) (string, error) {
	addrs, err := names.LookupHost(ctx, host)
	if err != nil || len(addrs) == 0 {
		return "", err
	}
	addr := addrs[max(0, slices.IndexFunc(addrs, func(a string) bool { return !strings.Contains(a, ":") }))]
	found, err := names.LookupAddr(ctx, addr)
	if len(found) == 0 {
		return "", unlessDenied(err)
	}
	confirmed, err := names.LookupHost(ctx, found[0])
	if !slices.Contains(confirmed, addr) {
		return "", unlessDenied(err)
	}
	return found[0], nil
}

// unlessDenied returns err, or nil if it says that the name does not exist.
func unlessDenied(err error) error {
	if dns, ok := errors.AsType[*net.DNSError](err); ok && dns.IsNotFound {
		return nil
	}
	return err
}
