package migrate

import (
	"fmt"
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/record"
)

func TestLastKnownLeader(t *testing.T) {
	type ids = []meta.NodeID
	for want, p := range map[string]record.Partition{
		"[2]": {ISR: ids{1, 2}, Leader: 2},
		"[3]": {ISR: ids{3, 1}, Leader: meta.NoNode},
		"[]":  {Leader: meta.NoNode},
	} {
		if got := fmt.Sprint(lastKnownLeader(&p)); got != want {
			t.Errorf("%+v gives %s, want %s", p, got, want)
		}
	}
}

func TestISRWithoutELR(t *testing.T) {
	type ids = []meta.NodeID
	for want, p := range map[string]meta.Partition{
		"[1]":   {ISR: ids{1}, ELR: ids{2}},
		"[2]":   {ELR: ids{1, 2}, LastKnownELR: ids{2}},
		"[1 2]": {ELR: ids{1, 2}, LastKnownELR: ids{3}},
		"[3]":   {LastKnownELR: ids{3}},
	} {
		if got := fmt.Sprint(isrWithoutELR(&p)); got != want {
			t.Errorf("%+v gives %s, want %s", p, got, want)
		}
	}
}
