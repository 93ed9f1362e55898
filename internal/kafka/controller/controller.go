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

// Origin is who sent a request, as the node that took it from the socket knows.
type Origin = authorizer.Origin

// Quorum is the part of the metadata quorum that a Controller uses.
type Quorum interface {
	Submit(fn func(w quorum.Writer)) error
	Leader() (id quorum.NodeID, epoch int32)
}

// Controller is the quorum.Machine of a node with the controller role. Make it with New, give it to
// quorum.Open, Attach that quorum, then start it.
type Controller struct {
	Metrics Metrics
	Inbound *liveness.Inbound // The listeners show it their requests.

	cfg     Config
	rules   meta.Rules
	quorum  Quorum
	visible visible

	// The rest belongs to the quorum's goroutine.
	committed *meta.Image // everything applied, perhaps inside a metadata transaction
	lead      *leadership // nil unless leading
	lost      map[meta.NodeID]connectionLoss
	followed  meta.NodeID // the newest active controller, unless that was this one
	limits    *quota.Limits
	tokens    *quota.Tokens

	delegationTokens meta.TokenIndex
}

// New makes a Controller that isn't part of a quorum yet.
func New(cfg Config, publish Publish) *Controller {
	cfg.setDefaults()
	c := &Controller{cfg: cfg, committed: meta.Empty(), lost: map[meta.NodeID]connectionLoss{}}
	c.Inbound, c.followed = liveness.NewInbound(c.onHangUp), meta.NoNode
	c.tokens = quota.NewTokens(quota.Window{Samples: cfg.QuotaSamples, Each: cfg.QuotaWindow}, cfg.QuotaClients)
	c.rules = meta.Rules{
		ClusterID: cfg.ClusterID, Self: cfg.NodeID, Tokens: cfg.Tokens,
		Partitions: cfg.Partitions, ReplicationFactor: cfg.ReplicationFactor,
		MinISR: cfg.MinISR, Unclean: cfg.Unclean, KeepTopics: cfg.KeepTopics,
		Validate: cfg.Validate, ListKeys: cfg.ListKeys,
		ZooKeeper: cfg.ZooKeeper, NoLeaderRecovery: cfg.NoLeaderRecovery, Reserved: cfg.Reserved,
	}
	c.visible.init(publish, cfg.Logger)
	return c
}

// Attach tells which quorum this machine is of. Before the quorum starts.
func (c *Controller) Attach(q Quorum) { c.quorum = q }

// Image is the newest published image, an empty one before the first.
func (c *Controller) Image() *meta.Image { return c.visible.img.Load() }

// UncleanElections counts those that were committed while this controller was running and current. In KRaft
// mode a standby counts too, so that an election is not missed when the active controller fails.
func (c *Controller) UncleanElections() *obs.Counter { return &c.visible.uncleanElections }

// Handle answers one request of a client, forwarded or not, or of a broker. reply is called exactly once,
// perhaps before Handle returns, on any goroutine; it must not block. A controller that doesn't lead
// answers NOT_CONTROLLER.
func (c *Controller) Handle(req kmsg.Request, from Origin, reply func(kmsg.Response)) {
	r := &request{req: req, from: from, reply: reply, arrived: time.Now()}
	if q, ok := req.(*kmsg.AlterClientQuotasRequest); ok {
		if names := hostNames(q); len(names) > 0 { // a look-up takes time
			go func() {
				r.unresolved = unresolved(names)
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

// Apply takes one committed batch: on the leader, the image that it made when it appended that batch
// becomes the visible one.
func (c *Controller) Apply(b quorum.Batch) {
	img, d := c.lead.take(b)
	if img == nil {
		var err error
		if img, d, err = c.committed.Apply(b.Base, b.Epoch, b.AppendTime, b.Records); err != nil {
			c.cfg.Fault(err)
			return
		}
		img.Offset = b.Last
	}
	c.show(img, d)
	c.lead.fire(b.Last)
}

func (c *Controller) show(img *meta.Image, d *meta.Delta) {
	c.committed = img
	if !img.InTransaction() && (d.Snapshot || d.Quotas) {
		c.limits = quota.FromRecords(img.Quotas())
	}
	c.visible.show(img, d)
}

// CaughtUp makes the image visible: until now it was history.
func (c *Controller) CaughtUp() { c.visible.caughtUp(c.committed) }

// Restore replaces everything with a snapshot.
func (c *Controller) Restore(s *quorum.Snapshot) {
	img, d, err := c.Image().FromSnapshot(s.Offset-1, s.Epoch, s.Time, s.Records)
	if err != nil {
		c.cfg.Fault(err)
		return
	}
	c.show(img, d)
}

// Follow drops what was planned and not committed.
func (c *Controller) Follow(leader quorum.NodeID, epoch int32) {
	if leader != meta.NoNode {
		c.followed = leader
	}
	l := c.lead
	c.lead = nil
	if l != nil {
		c.cfg.Logger.Info("no longer the active controller", "leader", leader, "epoch", epoch)
		l.abandon(c)
	}
}

// Snapshot cuts the committed state as it is now.
func (c *Controller) Snapshot() func(yield func(record []byte) bool) {
	if c.committed.InTransaction() || c.committed.CheckFeatures(0) != nil {
		return nil
	}
	return c.committed.Snapshot()
}

// Tick does the periodic work of the active controller.
func (c *Controller) Tick(now time.Time, w quorum.Writer) time.Time {
	if c.lead == nil || !w.Leading() {
		return time.Time{}
	}
	if c.cfg.ZooKeeper { // ZooKeeper keeps the sessions, and there is no log to keep moving.
		return c.runElections(now, w)
	}
	return c.lead.tick(now, w, c)
}
