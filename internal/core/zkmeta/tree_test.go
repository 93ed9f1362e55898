package zkmeta

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/format/znode"
)

const sampleScram = "salt=AQ==,stored_key=Ag==,server_key=Aw==,iterations=4096"

func sampleTree() znode.Tree {
	type replicas = map[int32][]meta.NodeID
	topic := znode.Assignment{
		TopicID: meta.UUID{1}, Partitions: replicas{0: {1, 2}, 2: {2}}, Adding: replicas{0: {2}}, Removing: replicas{0: {1}},
	}
	state := znode.PartitionState{ControllerEpoch: 5, Leader: 1, LeaderEpoch: 3, ISR: []meta.NodeID{1}, Recovering: true}
	return znode.Tree{
		"/brokers/topics/t":                             {Data: topic.Encode()},
		"/brokers/topics/t/partitions/0/state":          {Data: state.Encode(), Version: 7},
		"/config/topics/t":                              {Data: znode.Config{"flush.ms": "1"}.Encode()},
		"/config/brokers/<default>":                     {Data: znode.Config{"log.retention.ms": "2"}.Encode()},
		"/config/brokers/1":                             {Data: znode.Config{"log.retention.ms": "3"}.Encode()},
		"/config/users/a%2Fb":                           {Data: znode.Config{"SCRAM-SHA-512": sampleScram, "request_percentage": "0.5"}.Encode()},
		"/config/users/%3Cdefault%3E/clients/<default>": {Data: znode.Config{"producer_byte_rate": "9223372036854775807"}.Encode()},
		"/config/clients/c":                             {Data: znode.Config{"consumer_byte_rate": "20000000"}.Encode()},
		"/config/ips/::1":                               {Data: znode.Config{"connection_creation_rate": "4"}.Encode()},
		"/kafka-acl/Group/g":                            {Data: znode.ACLs{{Principal: "User:a", Host: "*", Operation: 3, Permission: 3}}.Encode()},
		"/delegation_token/tokens/id":                   {Data: znode.EncodeToken(&record.DelegationToken{Owner: "User:a", Requester: "User:b", TokenID: "id"})},
		"/latest_producer_id_block":                     {Data: znode.ProducerIDBlock{Start: 1000, End: 1999}.Encode()},
	}
}

func imageAfter(t *testing.T, img *meta.Image, recs []record.Metadata) *meta.Image {
	t.Helper()
	next, _, err := img.Apply(img.Offset+1, 0, 0, EncodeRecords(recs))
	if err != nil {
		t.Fatal(err)
	}
	return next
}

func TestNewReplicaOfAPartitionWithoutStateIsNotInSync(t *testing.T) {
	type replicas = map[int32][]meta.NodeID
	a := znode.Assignment{Partitions: replicas{0: {2, 1}}, Adding: replicas{0: {2}}}
	if isr := PartitionRecord(a, 0, nil).ISR; len(isr) > 0 {
		t.Errorf("ISR = %v, want none", isr)
	}
}

func TestTreeRoundTripSkipsMalformedZnodes(t *testing.T) {
	tree := sampleTree()
	malformed := map[string]string{
		"/brokers/ids/x": "{}", "/brokers/topics/broken": "{", "/brokers/topics/twin": string(tree["/brokers/topics/t"].Data),
		"/brokers/topics/huge": `{"topic_id":"MkU3OEVBNTcwNTJENDM2Qg","partitions":{"2147483647":[1]}}`,
		"/brokers/topics/a b":  `{"partitions":{"0":[1]}}`, "/brokers/topics/no-id": `{"partitions":{"0":[1]}}`,
		"/config/users/%zz": "", "/config/clients/d": `{"config":{"SCRAM-SHA-512":""}}`, "/config/brokers/2": "[]",
		"/kafka-acl/Topic/t": "{}", "/delegation_token/tokens/x": "{}",
	}
	for path, body := range malformed {
		tree[path] = znode.Node{Data: []byte(body)}
	}
	tree["/config/topics/deleted"] = tree["/config/topics/t"]
	recs, errs := FromTree(tree)
	for i, path := range slices.Sorted(maps.Keys(malformed)) {
		if len(errs) != len(malformed) || !strings.HasPrefix(errs[i].Error(), path+": ") {
			t.Fatalf("want an error for %s in %v", path, errs)
		}
	}
	got := ToTree(imageAfter(t, meta.Empty(), recs), 5)
	for path, want := range sampleTree() {
		if string(got[path].Data) != string(want.Data) || got[path].Version != want.Version {
			t.Errorf("%s: got %s, want %s", path, got[path].Data, want.Data)
		}
	}
	if len(got) != len(sampleTree()) {
		t.Errorf("got the znodes %v", got.Paths())
	}
}

func TestMalformedStateLeavesNoCandidate(t *testing.T) {
	tree := sampleTree()
	tree[znode.PartitionStatePath("t", 0)] = znode.Node{Data: []byte("{")}
	recs, errs := FromTree(tree)
	p := imageAfter(t, meta.Empty(), recs).Topic("t").Partition(0)
	if !errors.Is(errors.Join(errs...), znode.ErrMalformed) || len(p.ISR) > 0 || p.Leader != meta.NoNode || !HasState(p) {
		t.Errorf("got %+v, %v", p, errs)
	}
}

func TestOneZnodeReplacesItsPartOfTheImage(t *testing.T) {
	recs, _ := FromTree(sampleTree())
	img := imageAfter(t, meta.Empty(), recs)
	user := UserEntity("a/b")
	recs, err := EntityRecords(img, user, znode.Config{"request_percentage": "NaN", "SCRAM-SHA-256": sampleScram})
	if got := EntityConfig(imageAfter(t, img, recs), user); err == nil || len(got) != 1 || got["SCRAM-SHA-256"] != sampleScram {
		t.Errorf("the user has %v: %v", got, err)
	}
	group, _ := znode.ParseResource("/kafka-acl/Group/g")
	deny := znode.ACL{Principal: "User:b", Host: "*", Operation: 2, Permission: 2}
	img = imageAfter(t, img, ACLRecords(img, group, znode.ACLs{deny, deny}))
	if got := ResourceACLs(img, group); !slices.Equal(got, znode.ACLs{deny}) || len(ACLRecords(img, group, got)) > 0 {
		t.Errorf("the group has %v", got)
	}
}
