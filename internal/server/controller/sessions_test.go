package controller_test

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/server/liveness"
)

func TestARefusedPortFencesUntilTheNextHeartbeat(t *testing.T) {
	f := newFixture(t)
	epoch := f.register(2, 2)
	f.beat(2, epoch, false)
	fenced := func() bool {
		f.advance(time.Millisecond)
		return f.c.Image().Broker(2).Fenced
	}
	if f.c.OnConnection(2, epoch, liveness.Disconnected); fenced() {
		t.Fatal("fenced for a closed connection alone")
	}
	if f.c.OnConnection(2, epoch-1, liveness.Refused); fenced() {
		t.Fatal("fenced for the death of an earlier incarnation")
	}
	if f.c.OnConnection(2, epoch, liveness.Refused); !fenced() {
		t.Fatal("not fenced")
	}
	if f.beat(2, epoch, false); fenced() {
		t.Fatal("a wrong guess outlasted a heartbeat")
	}
}

func TestAPausedControllerGivesBrokersANewSession(t *testing.T) {
	f := newFixture(t)
	f.beat(2, f.register(2, 2), false)
	f.now = f.now.Add(time.Hour)
	if f.advance(8 * time.Second); f.c.Image().Broker(2).Fenced {
		t.Fatal("fenced for the controller's own pause")
	}
	if f.advance(9 * time.Second); !f.c.Image().Broker(2).Fenced {
		t.Fatal("the new session never expired")
	}
}
