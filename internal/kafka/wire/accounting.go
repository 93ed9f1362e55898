package wire

import (
	"strings"

	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/obs/traffic"
)

// accounting ties a connection to Config.Clients. Only the connection's goroutine changes it.
type accounting struct {
	meter    *traffic.Meter // set once, before the first request is served; nil on a controller listener
	clientID string         // under which meter counts
	isNode   bool           // another node uses the connection, so meter is excluded from reports
	// pending holds the requests that meter lacks. Those from one read take its lock only once.
	pending traffic.Counts
}

// countRequest charges a request to its client.
func (c *Conn) countRequest(r *Request) {
	a := &c.accounting
	if a.isNode || c.srv.cfg.Clients == nil || c.table.isController {
		return
	}
	switch {
	case c.replier.traffic == nodeTraffic:
		a.isNode = true
		a.meter.Exclude()
	case a.meter == nil:
		a.meter = c.srv.cfg.Clients.Open(c.identity())
	case a.clientID != r.ClientID:
		a.flush()
		c.updateIdentity()
	}
	a.clientID = r.ClientID
	a.pending.Requests++
	a.pending.BytesIn += int64(r.Size) + 4
}

// flush passes the pending requests to the meter.
func (a *accounting) flush() {
	if a.pending.Requests > 0 {
		a.meter.Count(a.pending)
		a.pending = traffic.Counts{}
	}
}

// countReplyBytes counts written replies for their client. Any goroutine may call it.
func (c *Conn) countReplyBytes(n int) {
	c.accounting.meter.Count(traffic.Counts{BytesOut: int64(n)})
}

// SetSoftware records what the client says that it runs. Only an API's Serve function may call it.
func (c *Conn) SetSoftware(name, version string) {
	c.Software, c.SoftwareVersion = name, version
	c.updateIdentity()
}

func (c *Conn) updateIdentity() {
	software := obs.Clip(c.Software) + " " + obs.Clip(c.SoftwareVersion)
	c.accounting.meter.Identify(c.identity(), strings.TrimSpace(software))
	if c.login.onBehalfOf != nil {
		c.accounting.meter.MarkAsNode()
	}
}

// identity names the client as its quotas do, so a connection of the web console belongs to its user.
func (c *Conn) identity() traffic.Identity {
	user, host := c.QuotaUser(), c.Remote.Addr()
	switch {
	case c.login.isInProgress():
		user = traffic.NotLoggedIn
	case c.login.onBehalfOf != nil:
		host = c.login.onBehalfOf.Host
	}
	return traffic.Identity{User: user, ClientID: c.clientID, Host: host.Unmap().String()}
}
