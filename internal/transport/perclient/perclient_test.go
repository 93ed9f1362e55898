package perclient

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestAClientWaitsOnlyForItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slots := New[string](1)
		want := func(client string, acquired bool) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if got := slots.Acquire(ctx, client); got != acquired {
				t.Fatalf("%s acquired a slot: %v", client, got)
			}
		}
		want("ann", true)
		want("ann", false)
		want("bob", true)
		time.AfterFunc(time.Second, func() { slots.Release("ann") })
		want("ann", true)
		slots.Release("ann")
		slots.Release("bob")
		if len(slots.clients) > 0 {
			t.Errorf("idle clients are remembered: %v", slots.clients)
		}
	})
}
