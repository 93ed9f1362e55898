package peer

import (
	"bytes"
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/security/onbehalf"
	"github.com/kalda/kalda/internal/version"
)

// Delegation makes a Client act for a user. Each connection authenticates as the node, and then asks the
// broker to apply the user's ACLs and quotas.
type Delegation struct {
	User onbehalf.Client
	// Fallback runs each call on a connection whose broker has not agreed. Its argument send fills resp with the
	// answer that the node itself gets. Fallback is required.
	Fallback func(req kmsg.Request, resp kmsg.Response, send func() error) error
}

// delegate names the user to the broker, and records whether the broker agrees.
func (c *conn) delegate(ctx context.Context, user onbehalf.Client) error {
	const firstWithTags = 3
	if c.versions[int16(kmsg.ApiVersions)].MaxVersion < firstWithTags {
		return nil
	}
	req := &kmsg.ApiVersionsRequest{
		Version: firstWithTags, ClientSoftwareName: "kalda", ClientSoftwareVersion: version.Number,
	}
	sent := user.Encode()
	req.UnknownTags.Set(tags.OnBehalfOf, sent)
	body, err := c.roundTrip(ctx, req, false)
	if err != nil {
		return err
	}
	resp := &kmsg.ApiVersionsResponse{Version: firstWithTags}
	if err := DecodeResponse(resp, body); err != nil {
		return err
	}
	repeated, found := tags.Lookup(&resp.UnknownTags, tags.OnBehalfOf)
	c.delegated = found && bytes.Equal(repeated, sent)
	return nil
}
