package kraft

import (
	"slices"
	"time"
)

// transfer is a leadership transfer in progress (section 3.10 of Ongaro's dissertation). The leader takes no
// appends meanwhile. It resigns only once its log is committed and the successor has all of it and has
// answered a new request, so a transfer to a dead voter costs no election.
type transfer struct {
	in       Received
	to       ID // NoID: any voter
	afterTag uint64
	deadline time.Time
}

func (c *Core) onTransfer(in Received, r TransferRequest) {
	switch no := c.checkChange(c.cfg.Self, 0); {
	case no.code != None:
		c.replyVoter(in, no)
	case r.To == c.cfg.Self.ID:
		c.replyVoter(in, refusal{})
	case r.To != NoID && voterByID(c.voters(), r.To) == nil:
		c.replyVoter(in, refuse(VoterNotFound, "Node %d is not a voter.", r.To))
	default:
		c.lead.transfer = &transfer{in, r.To, c.lastTag, c.now.Add(c.cfg.ElectionTimeout)}
	}
}

func (c *Core) advanceTransfer() {
	t := c.lead.transfer
	if t == nil {
		return
	}
	ranked := c.rankedVoters()
	i := slices.IndexFunc(ranked, func(k Key) bool {
		r := c.lead.replica(k.ID)
		return (t.to == NoID || t.to == k.ID) && r.confirmedTag > t.afterTag && r.end == c.log.End
	})
	switch {
	case i >= 0 && c.hw == c.log.End:
		c.finishTransfer(refusal{})
		c.becomeResigned("transferring the leadership")
		c.successors = slices.Concat(ranked[i:i+1], ranked[:i], ranked[i+1:])
		c.poll()
	case !c.now.Before(t.deadline):
		c.finishTransfer(refuse(BrokerNotAvailable, "The successor is unreachable or has not caught up."))
	default:
		c.requestConfirmation(t.afterTag)
	}
}

func (c *Core) finishTransfer(r refusal) {
	if c.lead.transfer != nil {
		c.replyVoter(c.lead.transfer.in, r)
		c.lead.transfer = nil
	}
}
