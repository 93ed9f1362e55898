package scrub

import (
	"testing"
	"time"
)

const day = 24 * time.Hour

var standard, fixed = Pace{BaseRate: 8 << 20}, Pace{BaseRate: 1 << 20, Fixed: true}

func TestRate(t *testing.T) {
	for _, c := range []struct {
		pace        Pace
		bytes, want int64
	}{
		{standard, 0, 8 << 20},
		{standard, 2e12, 8 << 20},
		{standard, 10e12, 38_580_246}, // three days
		{standard, 100e12, 64 << 20},
		{standard.SharedBy(4), 0, 8 << 20},
		{fixed, 10e12, 1 << 20},
		{fixed.SharedBy(4), 10e12, 1 << 18},
	} {
		if got := c.pace.Rate(c.bytes); got != c.want {
			t.Errorf("%+v.Rate(%d) = %d; want %d", c.pace, c.bytes, got, c.want)
		}
	}
}

func TestRest(t *testing.T) {
	for _, c := range []struct {
		pace           Pace
		own, all, want time.Duration
	}{
		{standard, 0, 0, time.Minute},
		{standard, time.Hour, time.Hour, 10 * time.Hour},
		{standard, time.Hour, 4 * time.Hour, 43 * time.Hour}, // as often as one directory with all the data
		{standard, 3 * day, 36 * day, 4 * day},
		{standard, 9 * day, 9 * day, time.Minute},
		{fixed, 3 * day, 3 * day, 30 * day},
		{fixed, 3 * day, 12 * day, 30 * day},
	} {
		if got := c.pace.Rest(c.own, c.all); got != c.want {
			t.Errorf("%+v.Rest(%v, %v) = %v; want %v", c.pace, c.own, c.all, got, c.want)
		}
	}
}
