package controller_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/controller/liveness"
)

func TestARefusedPortFencesUntilTheNextHeartbeat(t *testing.T) {
	f := newFixture(t)
	epoch := f.register(2, 2)
	f.heartbeat(2, epoch, false)
	fenced := func() bool {
		f.advance(time.Millisecond)
		return f.c.Image().Broker(2).Fenced
	}
	f.connect(&kmsg.BrokerHeartbeatRequest{BrokerID: 2}).hangUp()
	if f.c.OnConnection(2, epoch, liveness.Disconnected); fenced() {
		t.Fatal("fenced for a closed connection alone")
	}
	if f.c.OnConnection(2, epoch-1, liveness.Refused); fenced() {
		t.Fatal("fenced for the death of an earlier incarnation")
	}
	if f.c.OnConnection(2, epoch, liveness.Refused); !fenced() {
		t.Fatal("not fenced")
	}
	if f.heartbeat(2, epoch, false); fenced() {
		t.Fatal("a mistaken fence outlasted a heartbeat")
	}
}

func TestAPausedControllerWaitsForHeartbeats(t *testing.T) {
	f := newFixture(t)
	f.heartbeat(2, f.register(2, 2), false)
	f.now = f.now.Add(time.Hour)
	if f.advance(0); f.c.Image().Broker(2).Fenced {
		t.Fatal("fenced for the controller's own pause")
	}
	if f.advance(2 * time.Second); !f.c.Image().Broker(2).Fenced {
		t.Fatal("the extended session never expired")
	}
}

func TestAControllerFencesItsOwnBrokerIfAnotherCanTakeOver(t *testing.T) {
	f := newFixture(t)
	f.heartbeat(1, f.register(1, 1), false)
	f.heartbeat(2, f.register(2, 2), false)
	f.advance(10*time.Second, 2)
	if own, other := f.c.Image().Broker(1).Fenced, f.c.Image().Broker(2).Fenced; !own || other {
		t.Errorf("the controller's silent broker is fenced: %t; the live one: %t", own, other)
	}
}

// With several voters, a registration from before the election may belong to the leader's own live broker.
func TestANewLeaderKeepsTheRegistrationOfItsOwnLiveBroker(t *testing.T) {
	f := newFixture(t)
	epoch := f.register(1, 1)
	f.heartbeat(1, epoch, false)
	f.lead()
	f.commit()
	f.heartbeat(1, epoch, false)
	r := do[*kmsg.BrokerRegistrationResponse](f, registration(1, 2))
	if code := kerr.Code(r.ErrorCode); code != kerr.DuplicateBrokerRegistration {
		t.Errorf("a second broker with the leader's id got %v, want DUPLICATE_BROKER_REGISTRATION", code)
	}
}
