package zkcontroller

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/zkmeta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/peer"
)

type announcement struct {
	zkmeta.Announcement
	sequence int64
}

// sender keeps one incarnation of a broker up to date, one request at a time. It has no queue: it sends the
// difference between the state that the broker acknowledged and the latest one, so a slow broker costs a
// bounded amount of memory and skips the states in between.
type sender struct {
	owner           *Controller
	controllerEpoch int32
	broker          meta.NodeID
	brokerEpoch     int64
	client          *peer.Client
	wakeup          chan struct{}
	cancel          context.CancelFunc
	running         sync.WaitGroup

	mu           sync.Mutex
	target       announcement // written only by the controller's goroutine
	full         bool
	acknowledged announcement // written only by the sender's goroutine
	failing      bool
	offline      map[ident.TopicIDPartition]bool // false: the replica is back
	undeleted    map[string]bool                 // topics with a replica that the broker failed to delete
	// sent is the image that the broker has once the update in flight, if any, is delivered.
	sent *meta.Image
	// missed holds the topics of sent whose deletion was completed before the broker was told of it.
	missed map[string]*meta.Topic
}

func startSender(ctx context.Context, c *Controller, epoch int32, b *meta.Broker, known *meta.Image) *sender {
	s := &sender{
		owner: c, controllerEpoch: epoch, broker: b.ID, brokerEpoch: b.Epoch, wakeup: make(chan struct{}, 1),
		offline: map[ident.TopicIDPartition]bool{}, undeleted: map[string]bool{}, missed: map[string]*meta.Topic{},
	}
	s.acknowledged.Image, s.sent = known, known
	s.client = c.cfg.NewPeer(peer.Config{
		Addr: s.address, ClientID: strconv.Itoa(int(c.cfg.Controller.Self)), Idempotent: true,
		MaxVersions: requestVersions(c.cfg.Protocol), Adapt: refuseOldVersion,
		Identity: peer.FixedIdentity(c.cfg.Controller.ClusterID, b.ID),
		// A broker believes the UpdateMetadata that arrives last, and no later one need mention its partitions.
		DiscardUnsent: true,
	})
	ctx, s.cancel = context.WithCancel(ctx)
	s.running.Go(func() { s.run(ctx) })
	return s
}

func (s *sender) stop() {
	s.cancel()
	s.running.Wait()
	s.client.Close()
}

func (s *sender) address() (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := meta.FindEndpoint(s.target.Image.Broker(s.broker).Endpoints, s.owner.cfg.Listener)
	if e == nil {
		return "", fmt.Errorf("the broker has no listener %s", s.owner.cfg.Listener)
	}
	return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))), nil
}

func (s *sender) setTarget(a announcement, full bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, t := range s.target.Deleting {
		if a.Deleting[name] != t && s.sent.TopicByID(t.ID) != nil {
			s.missed[name] = t
		}
	}
	s.target, s.full = a, s.full || full
	clock.Wake(s.wakeup)
}

func (s *sender) progress() (sequence int64, reachable bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.acknowledged.sequence, !s.failing
}

func (s *sender) hasDeleted(t *meta.Topic) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.acknowledged.Deleting[t.Name] == t && !s.undeleted[t.Name]
}

func (s *sender) takeOffline() map[ident.TopicIDPartition]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	offline := s.offline
	s.offline = map[ident.TopicIDPartition]bool{}
	return offline
}

func (s *sender) run(ctx context.Context) {
	for {
		select {
		case <-s.wakeup:
		case <-ctx.Done():
			return
		}
		s.mu.Lock()
		target, full, missed := s.target, s.full, s.missed
		s.sent, s.full, s.missed = target.Image, false, map[string]*meta.Topic{}
		s.mu.Unlock()
		// The deletions go first, because the target may have a new topic of the same name.
		for _, update := range []*zkmeta.Update{
			zkmeta.PlanDeletions(target.Image.Broker(s.broker), s.acknowledged.Image, missed),
			zkmeta.PlanUpdate(s.broker, s.acknowledged.Announcement, target.Announcement, full),
		} {
			for req := range s.requests(target.Image, update) {
				if !s.deliver(ctx, req) {
					return
				}
			}
		}
		s.mu.Lock()
		s.acknowledged = target
		s.mu.Unlock()
		clock.Wake(s.owner.inbox.wakeup)
	}
}

// deliver repeats a request until the broker accepts it, and reports false if the sender was stopped first.
func (s *sender) deliver(ctx context.Context, req kmsg.Request) bool {
	for retry := new(backoff); ; retry.wait(ctx) {
		attempt, cancel := context.WithTimeout(ctx, s.owner.cfg.RequestTimeout)
		resp, err := s.client.Call(attempt, req)
		cancel()
		s.mu.Lock()
		if err == nil {
			err = s.onResponse(resp)
		}
		s.failing = err != nil
		s.mu.Unlock()
		if err == nil || ctx.Err() != nil {
			return err == nil
		}
		if errors.Is(err, kerr.StaleControllerEpoch) {
			s.owner.inbox.markChanged(znode.ControllerPath)
		}
		if retry.isNew(err) {
			s.owner.log.Warn("cannot send the controller's requests to a broker; retrying", "broker", s.broker, "error", err)
		}
		clock.Wake(s.owner.inbox.wakeup)
	}
}

// onResponse returns the error of the request as a whole, and notes those of partitions. The caller holds mu.
func (s *sender) onResponse(resp kmsg.Response) error {
	var code int16
	switch r := resp.(type) {
	case *kmsg.UpdateMetadataResponse:
		code = r.ErrorCode
	case *kmsg.LeaderAndISRResponse:
		if code = r.ErrorCode; code == 0 {
			s.onRoles(r)
		}
	case *kmsg.StopReplicaResponse:
		if code = r.ErrorCode; code == 0 {
			s.onStops(r)
		}
	}
	if code != 0 {
		return fmt.Errorf("%s: %w", kmsg.NameForKey(resp.Key()), kerr.Code(code))
	}
	return nil
}

func (s *sender) onRoles(r *kmsg.LeaderAndISRResponse) {
	broker, logged := s.target.Image.Broker(s.broker), map[kerr.Code]bool{}
	for _, t := range r.Topics {
		topic := s.target.Image.TopicByID(t.TopicID)
		for _, p := range t.Partitions {
			code, state := kerr.Code(p.ErrorCode), topic.Partition(p.Partition)
			if state == nil {
				continue
			}
			// STALE_CONTROLLER_EPOCH means that the broker had this leader epoch already.
			hosted := code == kerr.None || code == kerr.StaleControllerEpoch
			// A replica whose log belongs to an earlier topic of that name cannot serve either.
			offline := code == kerr.KafkaStorageError || code == kerr.InconsistentTopicID
			if offline || hosted && !state.DirOnline(broker) {
				s.offline[ident.TopicIDPartition{TopicID: t.TopicID, Partition: p.Partition}] = offline
			}
			if !hosted && !logged[code] {
				logged[code] = true
				s.owner.log.Warn("a broker cannot host some of its replicas", "broker", s.broker, "error", code,
					"topic", topic.Name, "partition", p.Partition)
			}
		}
	}
}

func (s *sender) onStops(r *kmsg.StopReplicaResponse) {
	for _, p := range r.Partitions {
		delete(s.undeleted, p.Topic)
	}
	for _, p := range r.Partitions {
		if p.ErrorCode != 0 && s.target.Deleting[p.Topic] != nil && !s.undeleted[p.Topic] {
			s.undeleted[p.Topic] = true
			s.owner.log.Warn("a broker cannot delete a replica; the topic's deletion waits until that broker restarts, or its stalled disk responds",
				"broker", s.broker, "topic", p.Topic, "partition", p.Partition, "error", kerr.Code(p.ErrorCode))
		}
	}
}
