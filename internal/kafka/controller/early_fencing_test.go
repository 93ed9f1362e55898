package controller_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/controller"
	"github.com/kalda/kalda/internal/kafka/controller/liveness"
	"github.com/kalda/kalda/internal/quorum"
)

type inboundConn struct{ hangUp func() }

func (c *inboundConn) OnHangUp(fn func()) { c.hangUp = fn }

// connect opens a connection whose first request is req.
func (f *fixture) connect(req kmsg.Request) *inboundConn {
	conn := new(inboundConn)
	f.c.Inbound.Observe(conn, req)
	return conn
}

func (f *fixture) fenced(id meta.NodeID) bool {
	f.advance(time.Millisecond)
	return f.c.Image().Broker(id).Fenced
}

func TestABrokerWhosePortRefusesIsFencedOnlyAfterItsConnectionsEnd(t *testing.T) {
	f := newFixture(t)
	epoch := f.register(2, 2)
	f.heartbeat(2, epoch, false)
	if f.c.OnConnection(2, epoch, liveness.Refused); f.fenced(2) {
		t.Fatal("fenced before it had opened a connection")
	}
	f.connect(&kmsg.BrokerHeartbeatRequest{BrokerID: 2}) // A power loss left this one half open.
	heartbeats := f.connect(&kmsg.BrokerHeartbeatRequest{BrokerID: 2})
	fetches := f.connect(&kmsg.FetchRequest{ReplicaID: 2})
	if heartbeats.hangUp(); f.fenced(2) {
		t.Fatal("fenced while it fetches metadata")
	}
	if fetches.hangUp(); !f.fenced(2) {
		t.Fatal("not fenced")
	}
}

func TestANewControllerFencesOnlyAPredecessorThatJustBeganToRefuse(t *testing.T) {
	for name, tc := range map[string]struct {
		predecessor meta.NodeID
		refusingFor time.Duration
		want        bool
	}{
		"killed":            {2, 0, true},
		"behind a firewall": {2, time.Minute, false},
		"another node":      {3, 0, false},
	} {
		f := newFixture(t)
		epoch := f.register(2, 2)
		f.heartbeat(2, epoch, false)
		f.c.Follow(tc.predecessor, f.epoch)
		f.c.OnConnection(2, epoch, liveness.Refused)
		f.now = f.now.Add(tc.refusingFor)
		if f.lead(); f.fenced(2) != tc.want {
			t.Errorf("%s: fenced is %t", name, !tc.want)
		}
	}
}

func TestACloneDoesNotReplaceAnUnreachableBrokerThatSendsHeartbeats(t *testing.T) {
	f := newFixture(t)
	register := func(incarnation byte) *kmsg.BrokerRegistrationResponse {
		req := registration(2, incarnation)
		req.Listeners = []kmsg.BrokerRegistrationRequestListener{{Name: "PLAINTEXT", Host: "two", Port: 9092}}
		return do[*kmsg.BrokerRegistrationResponse](f, req)
	}
	epoch := register(1).BrokerEpoch
	f.heartbeat(2, epoch, false)
	heartbeats := f.connect(&kmsg.BrokerHeartbeatRequest{BrokerID: 2})
	f.c.OnConnection(2, epoch, liveness.Refused)
	if code := kerr.Code(register(2).ErrorCode); code != kerr.DuplicateBrokerRegistration {
		t.Fatalf("the clone got %v", code)
	}
	heartbeats.hangUp()
	if code := kerr.Code(register(2).ErrorCode); code != kerr.None {
		t.Fatalf("the restarted broker got %v", code)
	}
}

// A broker that can never register must not count as waiting, or the others would leave their ISRs to it.
func TestAnInvalidRegistrationIsRefusedWithoutWaiting(t *testing.T) {
	type request = kmsg.BrokerRegistrationRequest
	restarted := func(id int32, incarnation byte) *request {
		req := registration(id, incarnation)
		req.Listeners = []kmsg.BrokerRegistrationRequestListener{{Name: "PLAINTEXT", Port: uint16(id)}}
		req.Features = append(req.Features,
			kmsg.BrokerRegistrationRequestFeature{Name: meta.FeatureCatchUp, MaxSupportedVersion: 1})
		return req
	}
	for want, invalidate := range map[kerr.Code]func(*request){
		kerr.InconsistentClusterID: func(q *request) { q.ClusterID = "another" },
		kerr.InvalidRegistration:   func(q *request) { q.LogDirs = append(q.LogDirs, q.LogDirs[0]) },
		kerr.UnsupportedVersion: func(q *request) {
			q.Features = append(q.Features, kmsg.BrokerRegistrationRequestFeature{Name: meta.FeatureMetadata})
		},
	} {
		f := newFixture(t)
		for _, id := range []int32{2, 3} {
			f.heartbeat(id, do[*kmsg.BrokerRegistrationResponse](f, restarted(id, 1)).BrokerEpoch, false)
		}
		f.createTopic("t", 1, 2)
		f.lead()
		invalid := restarted(2, 2)
		invalidate(invalid)
		if code := kerr.Code(do[*kmsg.BrokerRegistrationResponse](f, invalid).ErrorCode); code != want {
			t.Errorf("got %v, want %v", code, want)
		}
		code := kerr.Code(do[*kmsg.BrokerRegistrationResponse](f, restarted(3, 2)).ErrorCode)
		if code != kerr.BrokerNotAvailable {
			t.Errorf("beside a broker that gets %v, the healthy one got %v", want, code)
		}
	}
}

// Broker 3 falls silent 4 s before broker 2, and both sessions outlast the pause. Apache fences 3 first.
func TestAPausedControllerKeepsTheOrderInWhichBrokersFellSilent(t *testing.T) {
	for name, crashes := range map[string]bool{"power loss": false, "crash": true} {
		f := newFixture(t)
		epoch := f.register(2, 2)
		f.heartbeat(2, epoch, false)
		f.heartbeat(3, f.register(3, 3), false)
		f.createTopic("t", 1, 2)
		f.advance(4*time.Second, 2)
		f.now = f.now.Add(4600 * time.Millisecond)
		if crashes {
			f.connect(&kmsg.BrokerHeartbeatRequest{BrokerID: 2}).hangUp()
			f.c.OnConnection(2, epoch, liveness.Refused)
		}
		for range 10 {
			f.advance(0)
			f.now = f.now.Add(time.Second)
		}
		f.advance(0)
		if elr := f.c.Image().Topic("t").Partitions[0].ELR; !slices.Equal(elr, []meta.NodeID{2}) {
			t.Errorf("%s: the candidates are %v, want broker 2", name, elr)
		}
	}
}

// Broker 3 loses power 4 s before broker 2 crashes. Apache has fenced 3 by the time that 2 may register.
func TestAPausedControllerLetsNoRegistrationOvertakeAnEarlierExpiry(t *testing.T) {
	f := atTheEndOfAPause(t)
	restarted := registration(2, 4)
	for range 100 { // Each request is handled just before the timer fires.
		if do[*kmsg.BrokerRegistrationResponse](f, restarted).ErrorCode == 0 {
			if !f.c.Image().Broker(3).Fenced {
				t.Fatalf("the ISR was left to %v", f.c.Image().Topic("t").Partitions[0].ISR)
			}
			return
		}
		f.advance(0)
		f.now = f.now.Add(100 * time.Millisecond)
	}
	t.Fatal("broker 2 could not register")
}

func TestAPausedControllerFencesADeadBrokerThoughItPausesAgain(t *testing.T) {
	for _, runTime := range []time.Duration{0, 4 * time.Second} {
		f := newFixture(t)
		f.heartbeat(2, f.register(2, 2), false)
		f.heartbeat(3, f.register(3, 3), false)
		for range 10 {
			f.now = f.now.Add(5 * time.Second)
			if f.fenced(2) {
				t.Fatalf("running for %v between pauses: fenced a broker whose heartbeat was waiting", runTime)
			}
			f.advance(runTime, 2)
		}
		if !f.fenced(3) {
			t.Errorf("running for %v between pauses: the dead broker is not fenced", runTime)
		}
	}
}

// afterAPauseWithADeadBroker returns at 12 s. Broker 3 lost power at 0 s, broker 2 was last heard at 4 s, and
// the controller did not run from then until 8.6 s. Apache has fenced 3 by then.
func afterAPauseWithADeadBroker(t *testing.T) *fixture {
	f := atTheEndOfAPause(t)
	f.advance(0)
	for range 34 {
		f.now = f.now.Add(100 * time.Millisecond)
		f.advance(0)
	}
	return f
}

func TestAPausedControllerLetsNoRegistrationOvertakeAFenceAfterASecondPause(t *testing.T) {
	for _, pause := range []time.Duration{4490 * time.Millisecond, 6 * time.Second} {
		f := afterAPauseWithADeadBroker(t)
		f.now = f.now.Add(pause)
		for i := 0; do[*kmsg.BrokerRegistrationResponse](f, registration(2, 4)).ErrorCode != 0; i++ {
			if i == 100 {
				t.Fatalf("pause of %v: broker 2 could not register", pause)
			}
			f.advance(0)
			f.now = f.now.Add(100 * time.Millisecond)
		}
		if !f.c.Image().Broker(3).Fenced {
			t.Errorf("pause of %v: the ISR was left to %v", pause, f.c.Image().Topic("t").Partitions[0].ISR)
		}
	}
}

func TestAPausedControllerLetsNoShutdownLeaveAnISRToADeadBroker(t *testing.T) {
	f := afterAPauseWithADeadBroker(t)
	for i := 0; !f.heartbeat(2, f.c.Image().Broker(2).Epoch, true).ShouldShutdown; i++ {
		if i == 10 {
			t.Fatal("broker 2 could not shut down")
		}
		f.now = f.now.Add(time.Second)
		f.advance(0)
	}
	f.advance(4 * time.Second)
	if elr := f.c.Image().Topic("t").Partitions[0].ELR; !slices.Equal(elr, []meta.NodeID{2}) {
		t.Errorf("the candidates are %v, want broker 2", elr)
	}
}

// stalledQuorum queues what is submitted, as a quorum does while it waits for its disk.
type stalledQuorum struct {
	*memQuorum
	queue []func(quorum.Writer)
}

func (l *stalledQuorum) Submit(fn func(quorum.Writer)) error {
	l.queue = append(l.queue, fn)
	return nil
}

// While the controller's disk is stalled, broker 3 falls silent 10 s before broker 2. Apache fences 3 first.
func TestAPausedControllerCountsAQueuedHeartbeatFromItsArrival(t *testing.T) {
	for name, crashes := range map[string]bool{"power loss": false, "crash": true} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t)
			f.now = time.Now()
			epochs := map[int32]int64{2: f.register(2, 2), 3: f.register(3, 3)}
			f.heartbeat(2, epochs[2], false)
			f.heartbeat(3, epochs[3], false)
			f.createTopic("t", 1, 2)
			stalled := &stalledQuorum{memQuorum: f.memQuorum}
			f.c.Attach(stalled)
			for _, id := range []int32{3, 2} {
				time.Sleep(time.Second)
				req := kmsg.NewPtrBrokerHeartbeatRequest()
				req.BrokerID, req.BrokerEpoch, req.CurrentMetadataOffset = id, epochs[id], f.c.Image().Offset
				f.c.Handle(req, controller.Origin{}, func(kmsg.Response) {})
				time.Sleep(9 * time.Second)
			}
			if crashes {
				f.connect(&kmsg.BrokerHeartbeatRequest{BrokerID: 2}).hangUp()
				f.c.OnConnection(2, epochs[2], liveness.Refused)
			}
			f.now = time.Now()
			for _, fn := range stalled.queue {
				fn(f.memQuorum)
			}
			f.advance(0)
			f.advance(10 * time.Second)
			if elr := f.c.Image().Topic("t").Partitions[0].ELR; !slices.Equal(elr, []meta.NodeID{2}) {
				t.Errorf("%s: the candidates are %v, want broker 2", name, elr)
			}
		})
	}
}

// A second process with broker 2's id asks to register while the controller's disk is stalled. The heartbeats
// of the live broker are queued behind that request. Apache has counted them, and refuses the duplicate.
func TestAPausedControllerLetsNoQueuedRegistrationReplaceALiveBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.now = time.Now()
		epoch := f.register(2, 2)
		f.heartbeat(2, epoch, false)
		stalled := &stalledQuorum{memQuorum: f.memQuorum}
		f.c.Attach(stalled)
		duplicate := registration(2, 4)
		duplicate.LogDirs = [][16]byte{{9, 9}}
		duplicate.SetVersion(duplicate.MaxVersion())
		var code kerr.Code
		f.c.Handle(duplicate, controller.Origin{}, func(r kmsg.Response) {
			code = kerr.Code(r.(*kmsg.BrokerRegistrationResponse).ErrorCode)
		})
		for range 3 {
			time.Sleep(4 * time.Second)
			req := kmsg.NewPtrBrokerHeartbeatRequest()
			req.BrokerID, req.BrokerEpoch, req.CurrentMetadataOffset = 2, epoch, f.c.Image().Offset
			f.c.Handle(req, controller.Origin{}, func(kmsg.Response) {})
		}
		f.now = time.Now()
		for _, fn := range stalled.queue {
			fn(f.memQuorum)
		}
		f.advance(0)
		if b := f.c.Image().Broker(2); code != kerr.DuplicateBrokerRegistration || b.Epoch != epoch || b.Fenced {
			t.Errorf("the duplicate got %v; broker 2 has epoch %d, want %d; fenced is %t",
				code, b.Epoch, epoch, b.Fenced)
		}
	})
}

// Broker 3 loses power as the controller's disk stalls. Broker 2 asks to shut down 12 s later, when Apache
// has fenced 3. The request is handled before the timer.
func TestAPausedControllerLetsNoShutdownOvertakeAnEarlierExpiry(t *testing.T) {
	f := newFixture(t)
	epoch := f.register(2, 2)
	f.heartbeat(2, epoch, false)
	f.heartbeat(3, f.register(3, 3), false)
	f.createTopic("t", 1, 2)
	f.now = f.now.Add(12 * time.Second)
	for i := 0; !f.heartbeat(2, epoch, true).ShouldShutdown; i++ {
		if i == 10 {
			t.Fatal("broker 2 could not shut down")
		}
		f.advance(0)
		f.now = f.now.Add(500 * time.Millisecond)
	}
	f.advance(0)
	f.advance(4 * time.Second)
	if elr := f.c.Image().Topic("t").Partitions[0].ELR; !slices.Equal(elr, []meta.NodeID{2}) {
		t.Errorf("the candidates are %v, want broker 2", elr)
	}
}

// threeReplicasWithMinISRTwo returns a cluster with one partition on brokers 2, 3 and 4, and their epochs.
func threeReplicasWithMinISRTwo(t *testing.T) (*fixture, map[int32]int64) {
	f := newFixture(t)
	epochs := map[int32]int64{}
	for _, id := range []int32{2, 3, 4} {
		epochs[id] = f.register(id, byte(id))
		f.heartbeat(id, epochs[id], false)
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: "t", NumPartitions: 1, ReplicationFactor: 3,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: new("2")}},
	}}
	do[*kmsg.CreateTopicsResponse](f, req)
	return f, epochs
}

// As in the previous test, but broker 4 stays in the ISR until it fails too. With min.insync.replicas=2, the
// second broker to leave remains a candidate. On Apache that is 2, so the partition has a leader when 2
// returns.
func TestAPausedControllerLetsNoShutdownPutADeadBrokerInTheELR(t *testing.T) {
	f, epochs := threeReplicasWithMinISRTwo(t)
	// The session of a broker that dies while it is fenced never ends, and must not delay the shutdown.
	do[*kmsg.BrokerHeartbeatResponse](f,
		&kmsg.BrokerHeartbeatRequest{BrokerID: 5, BrokerEpoch: f.register(5, 5), WantFence: true})

	f.now = f.now.Add(12 * time.Second)
	f.heartbeat(4, epochs[4], false)
	for i := 0; !f.heartbeat(2, epochs[2], true).ShouldShutdown; i++ {
		if i == 10 {
			t.Fatal("broker 2 could not shut down")
		}
		f.advance(500*time.Millisecond, 4)
	}
	f.advance(4*time.Second, 4)
	f.advance(10 * time.Second)
	elr := f.c.Image().Topic("t").Partitions[0].ELR
	restart := registration(2, 6)
	restart.PreviousBrokerEpoch = epochs[2]
	f.heartbeat(2, do[*kmsg.BrokerRegistrationResponse](f, restart).BrokerEpoch, false)
	if leader := f.c.Image().Topic("t").Partitions[0].Leader; leader != 2 {
		t.Errorf("the leader is %d, want 2; the candidates were %v", leader, elr)
	}
}

// As above, but the pause outlasts broker 2's wait for an answer. It has closed its logs and exited when the
// controller reads its request, and the early fence must not overtake the fence of broker 3 either.
func TestAPausedControllerLetsNoEarlyFencePutADeadBrokerInTheELR(t *testing.T) {
	f, epochs := threeReplicasWithMinISRTwo(t)
	f.now = f.now.Add(16 * time.Second)
	f.heartbeat(4, epochs[4], false)
	f.heartbeat(2, epochs[2], true)
	f.connect(&kmsg.BrokerHeartbeatRequest{BrokerID: 2}).hangUp()
	f.c.OnConnection(2, epochs[2], liveness.Refused)
	f.advance(0)
	if f.advance(2*time.Second, 4); !f.fenced(2) {
		t.Error("broker 2 is not fenced early after broker 3")
	}
	f.advance(10 * time.Second)
	if elr := f.c.Image().Topic("t").Partitions[0].ELR; !slices.Contains(elr, 2) {
		t.Errorf("the candidates are %v, want brokers 2 and 4", elr)
	}
}

// atTheEndOfAPause returns at 8.6 s. Broker 3 was last heard at 0 s and broker 2 at 4 s, when the controller
// paused.
func atTheEndOfAPause(t *testing.T) *fixture {
	f := newFixture(t)
	f.heartbeat(2, f.register(2, 2), false)
	f.heartbeat(3, f.register(3, 3), false)
	f.createTopic("t", 1, 2)
	f.advance(4*time.Second, 2)
	f.now = f.now.Add(4600 * time.Millisecond)
	return f
}
