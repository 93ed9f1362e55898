package meta

import (
	"testing"

	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/format/tags"
)

func TestProducerIDsStayBelowThoseOfMirrors(t *testing.T) {
	p := &Planner{Image: Empty(), Rules: &Rules{}}
	o := p.newOutput()
	o.add(&record.RegisterBroker{BrokerID: 1, BrokerEpoch: 1})
	var err error
	if p.Image, _, err = p.Image.Apply(1, 1, 0, o.recs); err != nil {
		t.Fatal(err)
	}
	for left, want := range map[int64]bool{ProducerIDBlockSize: true, ProducerIDBlockSize - 1: false} {
		p.Image.nextProducerID = tags.ProducerIDShift - left
		if _, _, f := p.AllocateProducerIDs(1, 1); f.OK() != want {
			t.Errorf("with %d ids left: %+v", left, f)
		}
	}
}
