package wire

import (
	"errors"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/kalda/kalda/internal/platform"
)

func TestResumeRetriesAListenerWhosePortWasInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startCombined(t, Config{})
		f.Suspend()
		occupant, err := f.cfg.Network.Listen(":" + strconv.Itoa(f.Addr("L").Port))
		if err != nil {
			t.Fatal(err)
		}
		if err := f.Resume(); !errors.Is(err, platform.ErrAddrInUse) {
			t.Fatalf("Resume() while the port is in use = %v; want ErrAddrInUse", err)
		}
		f.dialListener("BROKERS").touch()
		if err := errors.Join(occupant.Close(), f.Resume()); err != nil {
			t.Fatal(err)
		}
		f.dial().touch()
	})
}
