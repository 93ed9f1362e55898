package meta

import (
	"strconv"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/format/tags"
)

// ProducerIDBlockSize is how many producer ids a broker gets at a time.
const ProducerIDBlockSize = 1000

// AllocateProducerIDs plans a block of producer ids for a broker.
func (p *Planner) AllocateProducerIDs(broker NodeID, epoch int64) (recs [][]byte, start int64, f Failure) {
	if f := p.CheckEpoch(broker, epoch); !f.OK() {
		return nil, -1, f
	}
	start = p.Image.NextProducerID()
	if start > tags.ProducerIDShift-ProducerIDBlockSize {
		return nil, -1, failf(kerr.UnknownServerError,
			"Exhausted all producerIds as the next block's end producerId would reach 2^48, where the ids of mirrored batches begin")
	}
	o := p.newOutput()
	o.add(&record.ProducerIDs{BrokerID: broker, BrokerEpoch: epoch, NextProducerID: start + ProducerIDBlockSize})
	return o.recs, start, Failure{}
}

// CheckEpoch fails unless the broker is registered with that epoch.
func (p *Planner) CheckEpoch(broker NodeID, epoch int64) Failure {
	b := p.Image.Broker(broker)
	switch {
	case b == nil:
		return failf(kerr.StaleBrokerEpoch, "No broker registration found for broker id %d", broker)
	case b.Epoch != epoch:
		return failf(kerr.StaleBrokerEpoch, "Expected broker epoch %d, but got broker epoch %d", b.Epoch, epoch)
	}
	return Failure{}
}

// RegisterController plans a controller's registration.
func (p *Planner) RegisterController(c *Controller) (recs [][]byte, f Failure) {
	if p.Image.MetadataVersion() < mvControllerRegistration {
		return nil, failf(kerr.UnsupportedVersion,
			"The current MetadataVersion is too old to support controller registrations.")
	}
	o := p.newOutput()
	o.add(&record.RegisterController{
		ControllerID: c.ID, IncarnationID: c.Incarnation, ZkMigrationReady: c.ZkReady,
		EndPoints: endpointRecords(c.Endpoints), Features: featureRecords(c.Features),
	})
	return o.recs, Failure{}
}

// UnregisterController plans the removal of a controller's registration. It does not check whether the
// controller is a voter.
func (p *Planner) UnregisterController(id NodeID) (recs [][]byte, f Failure) {
	switch {
	case p.Image.MetadataVersion() < mvUnregisterController:
		return nil, failf(kerr.UnsupportedVersion,
			"The current MetadataVersion is too old to support controller unregistration.")
	case p.Image.Controller(id) == nil:
		return nil, failf(kerr.ControllerIDNotRegistered, "Controller ID %d is not currently registered.", id)
	}
	o := p.newOutput()
	o.add(&record.UnregisterController{ControllerID: id})
	return o.recs, Failure{}
}

// NoOp plans a record that changes nothing but advances the log's offset.
func (p *Planner) NoOp() [][]byte {
	o := p.newOutput()
	o.add(&record.NoOp{})
	return o.recs
}

// AbortTransaction plans the abort of a metadata transaction that another leader left open.
func (p *Planner) AbortTransaction() [][]byte {
	o := p.newOutput()
	o.add(&record.AbortTransaction{Reason: new("Controller failover")})
	return o.recs
}

// Bootstrap plans the first records of an empty log: those that formatting wrote, or else the defaults of the
// newest metadata.version. If that version has transactions, the records are written in one.
func (p *Planner) Bootstrap(formatted [][]byte) ([][]byte, error) {
	recs := formatted
	if len(recs) == 0 {
		recs = BootstrapRecords(DefaultFeatures(LatestMetadataVersion))
	}
	img, _, err := Empty().Apply(0, 0, 0, recs)
	if err != nil {
		return nil, err
	}
	if err := img.CheckFeatures(0); err != nil {
		return nil, err
	}
	o := &planOutput{metadataVersion: img.MetadataVersion()}
	if o.metadataVersion >= mvTransactions {
		o.add(&record.BeginTransaction{Name: new("Bootstrap records")})
	}
	o.recs = append(o.recs, recs...)
	if img.Feature(FeatureELR) > 0 && img.Config(ConfigBroker, "")[keyMinISR] == "" {
		min := strconv.Itoa(max(p.Rules.MinISR, 1))
		o.add(configRecord(ConfigResource{ConfigBroker, ""}, keyMinISR, &min))
	}
	if o.metadataVersion >= mvTransactions {
		o.add(&record.EndTransaction{})
	}
	return o.recs, nil
}

// DefaultFeatures returns the feature levels of a new cluster with that metadata.version.
func DefaultFeatures(mv int16) map[string]int16 {
	out := map[string]int16{FeatureMetadata: mv}
	for _, d := range []struct {
		from  int16
		name  string
		level int16
	}{
		{21, FeatureKRaft, 1},
		{22, FeatureGroup, 1},
		{24, FeatureTransaction, 2},
		{26, FeatureELR, 1},
		{28, FeatureShare, 1},
		{29, FeatureStreams, 1},
		{31, FeatureShare, 2},
	} {
		if mv >= d.from {
			out[d.name] = d.level
		}
	}
	return out
}

// BootstrapRecords returns the records that finalize the features, with metadata.version first. It leaves out
// kraft.version, which is a control record.
func BootstrapRecords(levels map[string]int16) [][]byte {
	o := &planOutput{metadataVersion: levels[FeatureMetadata]}
	o.add(&record.FeatureLevel{Name: FeatureMetadata, Level: levels[FeatureMetadata]})
	for _, name := range sortedKeys(levels) {
		if name != FeatureMetadata && name != FeatureKRaft && levels[name] > 0 {
			o.add(&record.FeatureLevel{Name: name, Level: levels[name]})
		}
	}
	return o.recs
}
