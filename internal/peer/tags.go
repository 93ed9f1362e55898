package peer

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// dropNewerTags clears the tagged fields that the request's version does not have. kmsg encodes a tag at any
// flexible version, and Apache closes the connection on a tag that it knows only from a later one.
func dropNewerTags(req kmsg.Request) {
	switch r := req.(type) {
	case *kmsg.BrokerHeartbeatRequest:
		if r.Version < 2 {
			r.CordonedLogDirs = nil
		}
		if r.Version < 1 {
			r.OfflineLogDirs = nil
		}
	case *kmsg.FetchSnapshotRequest:
		for _, t := range r.Topics {
			for i := 0; r.Version < 1 && i < len(t.Partitions); i++ {
				t.Partitions[i].ReplicaDirectoryID = [16]byte{}
			}
		}
	case *kmsg.FetchRequest:
		dropNewerFetchTags(r)
	}
}

func dropNewerFetchTags(r *kmsg.FetchRequest) {
	if r.Version >= 18 {
		return
	}
	if r.Version < 15 && r.ReplicaState.ID >= 0 {
		r.ReplicaID = r.ReplicaState.ID
		r.ReplicaState.Default()
	}
	for _, t := range r.Topics {
		for i := range t.Partitions {
			t.Partitions[i].HighWatermark = math.MaxInt64
			if r.Version < 17 {
				t.Partitions[i].ReplicaDirectoryID = [16]byte{}
			}
		}
	}
}
