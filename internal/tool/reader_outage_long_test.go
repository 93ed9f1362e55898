//go:build long

package tool

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/testing/clustertest"
)

func TestReader_KeepsItsPositionThroughAnOutage(t *testing.T) {
	for _, property := range []string{"auto.offset.reset=earliest", "enable.auto.commit=false"} {
		withBothProtocols(t, func(f groupFixture) {
			r := f.join(property)
			f.wantRead(r)
			f.Produce("t", 0, "a")
			f.wantRead(r, "a")
			f.Node(2).Kill()
			f.Node(3).Kill()
			f.wantRead(r)
			f.Start()
			f.Produce("t", 0, "b")
			f.wantRead(r, "b")
			if r.Close(time.Minute); r.CommitFailed {
				f.t.Error("the last commit failed")
			}
		})
	}
}

func TestReader_ReadsOnWithoutItsCoordinator(t *testing.T) {
	withBothProtocols(t, func(f groupFixture) {
		r := f.join()
		f.wantRead(r)
		f.Node(2).Kill()
		f.wantRead(r)
		f.Produce("t", 0, "a")
		f.wantRead(r, "a")
		if r.Close(time.Second); !r.CommitFailed {
			f.t.Error("the failure of the last commit was not reported")
		}
	})
}

func TestReader_CommitsAPartitionWhoseLeaderWasDownWhenItJoined(t *testing.T) {
	withBothProtocols(t, func(f groupFixture) {
		f.Node(3).Stop()
		r := f.join()
		f.wantRead(r)
		f.Node(3).Start()
		f.wantRead(r)
		r.Close(time.Minute)
		f.Produce("t", 0, "a")
		r = f.join()
		defer r.Close(time.Minute)
		f.wantRead(r, "a")
	})
}

func TestReader_FollowsAResetThatWasMadeWhileItWasEvicted(t *testing.T) {
	withBothProtocols(t, func(f groupFixture) {
		f.Produce("t", 0, "a", "b")
		r := f.join("auto.offset.reset=earliest")
		defer r.Close(time.Minute)
		f.wantRead(r, "a", "b")
		f.Net.Isolate("app")
		f.wantRead(r)
		var offsets kadm.Offsets
		offsets.AddOffset("t", 0, 1, -1)
		if err := f.Admin().CommitAllOffsets(f.t.Context(), "g", offsets); err != nil {
			f.t.Error(err)
		}
		f.Net.Heal()
		f.wantRead(r, "b")
	})
}

func TestReader_FindsTheNewCoordinatorBeforeItsSessionExpires(t *testing.T) {
	faults := map[string]func(*clustertest.Cluster){
		"dead":   func(c *clustertest.Cluster) { c.Node(2).Kill() },
		"silent": func(c *clustertest.Cluster) { c.Net.Isolate(c.Node(2).Host) },
	}
	for protocol, properties := range map[string][]string{"classic": {"session.timeout.ms=20000"}, "consumer": nil} {
		for name, fault := range faults {
			t.Run(protocol+"/"+name, func(t *testing.T) {
				clustertest.Run(t, clustertest.Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *clustertest.Cluster) {
					c.CreateTopicOn("__consumer_offsets", []int32{2, 3})
					c.CreateTopicOn("t", []int32{3})
					c.Produce("t", 0, "a")
					f := groupFixture{c, t, protocol}
					r := f.join(append(properties, "auto.offset.reset=earliest")...)
					f.wantRead(r, "a")
					fault(c)
					f.wantRead(r) // After an eviction it would read the uncommitted record again.
					f.wantRead(r)
					if r.Close(time.Minute); r.CommitFailed {
						t.Error("the member was evicted")
					}
					c.Net.Heal()
				})
			})
		}
	}
}

func TestReader_DoesNotCommitPastARecordThatItHasNotReturned(t *testing.T) {
	withBothProtocols(t, func(f groupFixture) {
		f.Node(3).Stop()
		r := f.join()
		f.wantRead(r)
		f.Node(3).Start()
		f.wantRead(r)
		f.Produce("t", 0, "a")
		r.Close(time.Minute)
		r = f.join()
		defer r.Close(time.Minute)
		f.wantRead(r, "a")
	})
}
