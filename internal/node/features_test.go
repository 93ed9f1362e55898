package node

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
)

// feature changes a feature's level, down if need be.
func (r *rig) feature(name string, level int16) error {
	kind := int8(1)
	if level == 0 {
		kind = 2 // a safe downgrade
	}
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.Version, req.TimeoutMillis = 1, 5000
	req.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{
		Feature: name, MaxVersionLevel: level, UpgradeType: kind,
	}}
	resp, err := ask[*kmsg.UpdateFeaturesResponse](r, req)
	if err != nil {
		return err
	}
	return codeOf(resp.ErrorCode)
}

// heartbeat is one of the only member of a consumer group.
func (r *rig) heartbeat(epoch int32) (int32, error) {
	resp, err := r.beat("m", epoch, nil)
	if err != nil {
		return 0, err
	}
	return resp.MemberEpoch, codeOf(resp.ErrorCode)
}

// Features go down while clients use them: a transaction that is open ends as it would have, its producer goes on,
// and a member of the new protocol is refused until the feature is back, with its group's offsets as they were.
func TestFaults_FeaturesDowngradedInUse(t *testing.T) {
	r := mustBoot(t, emptyDisk(t))
	defer r.end()
	x := &tx{r: r, id: "x", v2: true}
	must(t, r.create("a", 1), r.findGroup("g"), x.init(time.Minute), x.send("a", 0, "1"))
	_ = r.commit(1) // makes __consumer_offsets
	epoch, err := r.heartbeat(0)
	must(t, err, r.feature("transaction.version", 0), x.send("a", 0, "2"), x.end(true))
	must(t, x.send("a", 0, "3"), x.end(false), x.send("a", 0, "4"), x.end(true))
	r.expect("a", 0, "1 2 4")
	must(t, r.feature("group.version", 0))
	if _, err := r.heartbeat(epoch); !errors.Is(err, kerr.UnsupportedVersion) {
		t.Errorf("a heartbeat without the feature: %v", err)
	}
	must(t, r.feature("group.version", 1), r.feature("transaction.version", 2))
	if _, err = r.heartbeat(epoch); err != nil {
		t.Errorf("the member goes on: %v", err)
	}
	must(t, x.send("a", 0, "5"), x.end(true))
	r.expect("a", 0, "1 2 4 5")
}
