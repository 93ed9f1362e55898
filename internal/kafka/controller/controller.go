package controller

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/quota"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/controller/liveness"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/quorum"
)

// Origin describes the sender of a request, as seen by the node that read it from the socket.
type Origin = authorizer.Origin

// Quorum is the part of the metadata quorum that a Controller uses.
type Quorum interface {
	Submit(fn func(w quorum.Writer)) error
	Leader() (id quorum.NodeID, epoch int32)
}

// Controller is the quorum.Machine of a node with the controller role. Create it with New, pass it to
// quorum.Open, call Attach with that quorum, and then start the quorum.
type Controller struct {
	*Loader
	Metrics Metrics
	Inbound *liveness.Inbound // The listeners report their requests to it.

	cfg    Config
	quorum Quorum

	// Only the quorum's goroutine uses the remaining fields.
	active          *leadership // It is nil unless this is the active controller.
	connLosses      map[meta.NodeID]connectionLoss
	previousActive  meta.NodeID // The latest active controller, unless that was this one.
	quotaLimits     *quota.Limits
	mutationBuckets *quota.TokenBuckets

	delegationTokens meta.TokenIndex
}

// New returns a Controller that is not part of a quorum yet.
func New(cfg Config, publish Publish) *Controller {
	cfg.setDefaults()
	c := &Controller{cfg: cfg, connLosses: map[meta.NodeID]connectionLoss{}}
	c.Inbound, c.previousActive = liveness.NewInbound(c.onHangUp), meta.NoNode
	c.mutationBuckets = quota.NewTokenBuckets(
		quota.Window{Samples: cfg.QuotaSamples, SampleLength: cfg.QuotaWindow}, cfg.QuotaClients)
	c.Loader = NewLoader(func(img *meta.Image, d *meta.Delta) {
		c.quotaLimits = img.QuotaLimits()
		publish(img, d)
	}, cfg.Fault, cfg.Logger)
	return c
}

// Attach sets the controller's quorum. It must be called before that quorum starts.
func (c *Controller) Attach(q Quorum) { c.quorum = q }

// UncleanElections counts the unclean elections that were committed while this controller was running and
// caught up. In KRaft mode a standby counts too, so that an election is not missed when the active controller
// fails.
func (c *Controller) UncleanElections() *obs.Counter { return &c.uncleanElections }

// Handle answers one request from a broker or a client. reply is called exactly once, on any goroutine and
// perhaps before Handle returns, and must not block. A controller that is not the active one answers
// NOT_CONTROLLER.
func (c *Controller) Handle(req kmsg.Request, from Origin, reply func(kmsg.Response)) {
	r := &request{req: req, from: from, reply: reply, arrived: time.Now()}
	if q, ok := req.(*kmsg.AlterClientQuotasRequest); ok {
		if names := hostNames(q); len(names) > 0 { // A DNS lookup may block.
			go func() {
				r.unresolved = findUnresolved(names)
				c.submit(r)
			}()
			return
		}
	}
	c.submit(r)
}

func (c *Controller) submit(r *request) {
	err := c.quorum.Submit(func(w quorum.Writer) {
		r.w = w
		c.handle(r)
	})
	if err != nil {
		r.reply(c.notController(r.req))
	}
}

// Apply implements quorum.Machine. The active controller reuses the image that it built when it appended the
// batch. The image is published before the replies that waited for it are sent.
func (c *Controller) Apply(b quorum.Batch) {
	if img, d := c.active.takePending(b); img != nil {
		c.setCommitted(img, d)
	} else {
		c.Loader.Apply(b)
	}
	c.active.sendParkedReplies(c.committed.Offset)
}

// Follow implements quorum.Machine. It drops the pending image, and fails the parked replies with
// NOT_CONTROLLER.
func (c *Controller) Follow(leader quorum.NodeID, epoch int32) {
	if leader != meta.NoNode {
		c.previousActive = leader
	}
	l := c.active
	c.active = nil
	if l != nil {
		c.cfg.Logger.Info("no longer the active controller", "leader", leader, "epoch", epoch)
		l.failParkedReplies(c)
	}
}

// Tick does the periodic work of the active controller.
func (c *Controller) Tick(now time.Time, w quorum.Writer) time.Time {
	if c.active == nil || !w.Leading() {
		return time.Time{}
	}
	if c.cfg.ZooKeeper { // ZooKeeper keeps the sessions, and there is no log that needs NoOp records.
		return c.runElections(now, w)
	}
	return c.active.tick(now, w, c)
}
