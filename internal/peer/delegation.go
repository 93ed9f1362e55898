package peer

import (
	"bytes"
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/security/onbehalf"
	"github.com/kalda/kalda/internal/version"
)

// Delegation makes a Client act for a user. Each connection authenticates as the node, and then asks the
// broker to apply the user's ACLs and quotas.
type Delegation struct {
	User onbehalf.Client
	// Writes is true if a broker that serves only reads for the user counts as not having agreed.
	Writes bool
	// Fallback runs each call on a connection whose broker has not agreed. Its argument send fills resp with the
	// answer that the node itself gets. Fallback is required.
	Fallback func(req kmsg.Request, resp kmsg.Response, send func() error) error
}

// delegate names the user to the broker, and records whether the broker agrees.
func (c *conn) delegate(ctx context.Context, d *Delegation) error {
	const firstWithTags = 3
	if c.versions[int16(kmsg.ApiVersions)].MaxVersion < firstWithTags {
		return nil
	}
	req := &kmsg.ApiVersionsRequest{
		Version: firstWithTags, ClientSoftwareName: "kalda", ClientSoftwareVersion: version.Number,
	}
	sent := d.User.Encode()
	req.UnknownTags.Set(onbehalf.Tag, sent)
	body, err := c.roundTrip(ctx, req, false)
	if err != nil {
		return err
	}
	resp := &kmsg.ApiVersionsResponse{Version: firstWithTags}
	if err := DecodeResponse(resp, body); err != nil {
		return err
	}
	var confirmed, servesWrites bool
	resp.UnknownTags.Each(func(tag uint32, field []byte) {
		switch tag {
		case onbehalf.Tag:
			confirmed = bytes.Equal(field, sent)
		case onbehalf.WritesTag:
			servesWrites = true
		}
	})
	c.delegated = confirmed && (servesWrites || !d.Writes)
	return nil
}
