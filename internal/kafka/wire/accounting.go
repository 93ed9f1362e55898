package wire

import (
	"strings"

	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/obs/traffic"
)

// accounting ties a connection to Config.Clients. Only the connection's goroutine changes it.
//
// Invariant: the pending requests all have the same client id, and reach the meter before it is given
// another. The exception is a connection that a node uses, whose meter is excluded from the reports.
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
		a.excludeAsNode()
	case a.meter == nil:
		a.open(c.srv.cfg.Clients, c.identity())
	case a.clientID != r.ClientID:
		a.flush()
		c.updateIdentity()
	}
	a.add(r)
}

// open creates the meter, before the first request is counted.
func (a *accounting) open(ledger *traffic.Ledger, id traffic.Identity) { a.meter = ledger.Open(id) }

// excludeAsNode records that another node uses the connection.
func (a *accounting) excludeAsNode() {
	a.isNode = true
	a.meter.Exclude()
}

// add counts r as pending. If it is a client's, and its client id is new, the caller has called flush.
func (a *accounting) add(r *Request) {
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
