// Package onbehalf defines how a node tells a broker for which user a connection acts.
package onbehalf

import (
	"net/netip"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/kalda/kalda/internal/format/principal"
)

// Client is a principal at an address, which is what ACLs match.
type Client struct {
	Principal principal.Principal
	Host      netip.Addr
}

// Encode returns the principal as compact bytes, followed by the address.
func (c Client) Encode() []byte {
	host, _ := c.Host.MarshalBinary() // It cannot fail.
	return append(kbin.AppendCompactBytes(nil, c.Principal.Encode()), host...)
}

// DecodeClient reads what Client.Encode writes.
func DecodeClient(b []byte) (c Client, ok bool) {
	r := kbin.Reader{Src: b}
	c.Principal, ok = principal.Decode(r.CompactBytes())
	err := c.Host.UnmarshalBinary(r.Src)
	return c, ok && err == nil && c.Host.IsValid()
}
