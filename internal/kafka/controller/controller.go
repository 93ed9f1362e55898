package controller

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/quota"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/liveness"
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
	Metrics Metrics
	Inbound *liveness.Inbound // The listeners report their requests to it.

	cfg       Config
	rules     meta.Rules
	quorum    Quorum
	publisher publisher

	// Only the quorum's goroutine uses the remaining fields.
	committed       *meta.Image // Everything applied so far. It may be inside a metadata transaction.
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
	c := &Controller{cfg: cfg, committed: meta.Empty(), connLosses: map[meta.NodeID]connectionLoss{}}
	c.Inbound, c.previousActive = liveness.NewInbound(c.onHangUp), meta.NoNode
	c.mutationBuckets = quota.NewTokenBuckets(
		quota.Window{Samples: cfg.QuotaSamples, SampleLength: cfg.QuotaWindow}, cfg.QuotaClients)
	c.rules = meta.Rules{
		ClusterID: cfg.ClusterID, Self: cfg.NodeID, Tokens: cfg.Tokens,
		Partitions: cfg.Partitions, ReplicationFactor: cfg.ReplicationFactor,
		MinISR: cfg.MinISR, Unclean: cfg.Unclean, TopicDeletionDisabled: cfg.TopicDeletionDisabled,
		Validate: cfg.Validate, ListKeys: cfg.ListKeys,
		ZooKeeper: cfg.ZooKeeper, NoLeaderRecovery: cfg.NoLeaderRecovery, Reserved: cfg.Reserved,
	}
	c.publisher.init(publish, cfg.Logger)
	return c
}

// Attach sets the controller's quorum. It must be called before that quorum starts.
func (c *Controller) Attach(q Quorum) { c.quorum = q }

// Image returns the newest published image, or an empty one before the first.
func (c *Controller) Image() *meta.Image { return c.publisher.img.Load() }

// UncleanElections counts the unclean elections that were committed while this controller was running and
// caught up. In KRaft mode a standby counts too, so that an election is not missed when the active controller
// fails.
func (c *Controller) UncleanElections() *obs.Counter { return &c.publisher.uncleanElections }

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
	img, d := c.active.takePending(b)
	if img == nil {
		var err error
		if img, d, err = c.committed.Apply(b.Base, b.Epoch, b.AppendTime, b.Records); err != nil {
			c.cfg.Fault(err)
			return
		}
		img.Offset = b.Last
	}
	c.setCommitted(img, d)
	c.active.sendParkedReplies(b.Last)
}

func (c *Controller) setCommitted(img *meta.Image, d *meta.Delta) {
	c.committed = img
	if !img.InTransaction() && (d.Snapshot || d.Quotas) {
		c.quotaLimits = quota.FromRecords(img.Quotas())
	}
	c.publisher.maybePublish(img, d)
}

// CaughtUp implements quorum.Machine. It publishes the first image.
func (c *Controller) CaughtUp() { c.publisher.endReplay(c.committed) }

// Restore implements quorum.Machine.
func (c *Controller) Restore(s *quorum.Snapshot) {
	img, d, err := c.Image().FromSnapshot(s.Offset-1, s.Epoch, s.Time, s.Records)
	if err != nil {
		c.cfg.Fault(err)
		return
	}
	c.setCommitted(img, d)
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

// Snapshot implements quorum.Machine. It takes no snapshot inside a metadata transaction, or of metadata with
// an unsupported feature level.
func (c *Controller) Snapshot() func(yield func(record []byte) bool) {
	if c.committed.InTransaction() || c.committed.CheckFeatures(0) != nil {
		return nil
	}
	return c.committed.Snapshot()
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
