package transport

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"
)

// fullNameTimeout bounds each of FullName's lookups.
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
//
// The name is usable even with an error, which says that a lookup failed. It is then previous, the result of
// an earlier call, unless that is empty or known not to lead here any more.
func FullName(ctx context.Context, names NameService, host, previous string) (string, error) {
	addrs, err := boundedLookup(ctx, names.LookupHost, host)
	if len(addrs) == 0 {
		return cmp.Or(previous, host), err
	}
	isIPv4 := func(addr string) bool { return !strings.Contains(addr, ":") }
	addr := addrs[max(0, slices.IndexFunc(addrs, isIPv4))]
	leadsHere := func(name string) (bool, error) {
		found, err := boundedLookup(ctx, names.LookupHost, name)
		return slices.Contains(found, addr), unlessDenied(err)
	}

	reverse, err := boundedLookup(ctx, names.LookupAddr, addr)
	if err = unlessDenied(err); len(reverse) > 0 {
		var confirmed bool
		if confirmed, err = leadsHere(reverse[0]); confirmed {
			return withDomainOr(reverse[0], host), nil
		}
	}
	canonical, canonicalErr := boundedLookup(ctx, names.LookupCNAME, host)
	if err = cmp.Or(err, canonicalErr); err != nil && previous != "" {
		if here, unknown := leadsHere(previous); here || unknown != nil {
			return previous, err
		}
	}
	return withDomainOr(canonical, host), err
}

func boundedLookup[T any](
	ctx context.Context, lookup func(context.Context, string) (T, error), key string,
) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, fullNameTimeout)
	defer cancel()
	return lookup(ctx, key)
}

func withDomainOr(name, host string) string {
	name = strings.TrimSuffix(name, ".")
	if !strings.Contains(name, ".") || strings.HasPrefix(name, "localhost") {
		return host
	}
	return name
}

// unlessDenied returns err, or nil if it says that the name does not exist.
func unlessDenied(err error) error {
	if isNotFound(err) {
		return nil
	}
	return err
}
