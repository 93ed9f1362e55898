package admin

import (
	"bytes"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/tool/cli"
)

// The expected lines are those of Apache Kafka 4.4.0's tool.
func TestFormatAPIVersions(t *testing.T) {
	all := knownAPIs()
	if len(all) < 80 || all[0] != (knownAPI{0, "Produce", 0, 13, false}) {
		t.Fatalf("the table has %d APIs, and the first is %+v", len(all), all[0])
	}
	for i := 1; i < len(all); i++ {
		if all[i].key <= all[i-1].key || all[i].max > kmsg.RequestForKey(all[i].key).MaxVersion() {
			t.Errorf("%+v is out of order, or has a version that kmsg does not support", all[i])
		}
	}
	got := strings.Join(formatAPIVersions([]kmsg.ApiVersionsResponseApiKey{
		{ApiKey: 0, MinVersion: 0, MaxVersion: 9},
		{ApiKey: 1, MinVersion: 20, MaxVersion: 21},
		{ApiKey: 2, MinVersion: 0, MaxVersion: 0},
		{ApiKey: 52, MinVersion: 2, MaxVersion: 2},
		{ApiKey: 999, MinVersion: 1, MaxVersion: 2},
	}), "\n")
	for _, want := range []string{
		"Produce(0): 0 to 9 [usable: 9]\n", "Fetch(1): 20 to 21 [unusable: node too new]\n",
		"ListOffsets(2): 0 [unusable: node too old]\n", "Metadata(3): UNSUPPORTED\n", "Vote(52): 2 [usable: 2]\n",
		"\nUNKNOWN(999): 1 to 2",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
	if strings.Contains(got, "BeginQuorumEpoch") {
		t.Error("an inter-node API that the broker does not serve is listed as unsupported")
	}
}

func newQuorumReplica(id int32, end, caughtUp int64, dir byte) quorumReplica {
	return quorumReplica{
		ReplicaID: id, ReplicaDirectoryID: meta.UUID{15: dir}, LogEndOffset: end,
		LastFetchTimestamp: caughtUp, LastCaughtUpTimestamp: caughtUp,
	}
}

func TestPrintQuorum(t *testing.T) {
	q := &quorumView{}
	q.LeaderID, q.LeaderEpoch, q.HighWatermark = 2, 7, 100
	q.CurrentVoters = []quorumReplica{newQuorumReplica(1, 90, 500, 0), newQuorumReplica(2, 100, 900, 0)}
	q.Observers = []quorumReplica{newQuorumReplica(3, 80, -1, 1)}
	q.nodes = []kmsg.DescribeQuorumResponseNode{{NodeID: 1, Listeners: []kmsg.DescribeQuorumResponseNodeListener{
		{Name: "CONTROLLER", Host: "h", Port: 9093},
	}}}
	var out bytes.Buffer
	env := &cli.Env{Out: &out}
	printQuorum(env, q, "c")
	printReplication(env, q, false)
	want := `ClusterId:              c
LeaderId:               2
LeaderEpoch:            7
HighWatermark:          100
MaxFollowerLag:         10
MaxFollowerLagTimeMs:   400
CurrentVoters:          [{"id": 1, "endpoints": ["CONTROLLER://h:9093"]}, {"id": 2}]
CurrentObservers:       [{"id": 3, "directoryId": "AAAAAAAAAAAAAAAAAAAAAQ"}]
NodeId	DirectoryId           	LogEndOffset	Lag	LastFetchTimestamp	LastCaughtUpTimestamp	Status  	
2     	AAAAAAAAAAAAAAAAAAAAAA	100         	0  	900               	900                  	Leader  	
1     	AAAAAAAAAAAAAAAAAAAAAA	90          	10 	500               	500                  	Follower	
3     	AAAAAAAAAAAAAAAAAAAAAQ	80          	20 	-1                	-1                   	Observer	
`
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Error(diff)
	}
}
