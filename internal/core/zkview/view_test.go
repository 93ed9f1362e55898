package zkview

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/zkmeta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/format/znode"
)

var topicID, otherID = meta.UUID{1}, meta.UUID{2}

func newView() *View {
	v, _ := New(Config{
		Self: 1, Passwords: znode.PasswordEncoder{Secret: "secret"},
		IsPassword: func(key string) bool { return key == "password" },
	}, nil)
	v.OnRegistered(znode.Broker{}, 10)
	v.Drain()
	return v
}

func state(leader meta.NodeID, leaderEpoch, partitionEpoch int32, isr ...meta.NodeID) Partition {
	return Partition{
		Replicas: []meta.NodeID{1, 2}, ISR: isr, Leader: leader, LeaderEpoch: leaderEpoch, PartitionEpoch: partitionEpoch,
	}
}

func update(v *View, id meta.UUID, p Partition) kerr.Code {
	v.OnUpdateMetadata(Topic{"t", id, []Partition{p}}, znode.Assignment{})
	return kerr.None
}

// store plays ZooKeeper: nil deletes the znode.
func store(v *View, at string, data []byte) error {
	found := znode.Tree{}
	if data != nil {
		found[at] = znode.Node{Data: data, Version: v.settings[at].Version + 1}
	}
	return errors.Join(v.OnSettings([]string{at}, found)...)
}

func TestCheckEpochs(t *testing.T) {
	v := newView()
	got := []kerr.Code{v.CheckEpochs(2, 10), v.CheckEpochs(9, 9), v.CheckEpochs(2, 11), v.CheckEpochs(1, NoEpoch)}
	if !slices.Equal(got, []kerr.Code{kerr.None, kerr.StaleBrokerEpoch, kerr.None, kerr.StaleControllerEpoch}) {
		t.Error(got)
	}
}

func TestReplica_LifeCycle(t *testing.T) {
	v := newView()
	assign := func(p Partition) kerr.Code { return v.OnLeaderAndISR("t", topicID, p, meta.UUID{}) }
	expect := func(code, wantCode kerr.Code, want string) {
		t.Helper()
		got := "unchanged"
		if changed := v.Drain().Assigned; len(changed) > 0 {
			got = "deleted"
			if p := changed[0].Partition(0); p != nil {
				got = fmt.Sprint(p.Leader, p.ISR)
			}
		}
		if code != wantCode || got != want {
			t.Errorf("got %v, %s; want %v, %s", code, got, wantCode, want)
		}
	}
	expect(update(v, topicID, state(1, 5, 5, 1)), kerr.None, "unchanged")
	expect(v.OnLeaderAndISR("t", topicID, state(1, 5, 5, 1), otherID), kerr.InconsistentTopicID, "unchanged")
	expect(v.OnLeaderAndISR("../t", otherID, state(1, 5, 5), otherID), kerr.UnknownTopicOrPartition, "unchanged")
	expect(assign(state(1, 5, 5, 1)), kerr.None, "1 [1]")
	expect(assign(state(2, 4, 9, 2)), kerr.StaleControllerEpoch, "unchanged")
	expect(update(v, topicID, state(1, 5, 6, 1, 2)), kerr.None, "1 [1 2]") // a lost AlterPartition response
	expect(assign(state(1, 5, 5, 1)), kerr.None, "unchanged")
	expect(update(v, topicID, state(2, 6, 7, 2)), kerr.None, "unchanged")
	expect(assign(state(2, 6, 7, 2)), kerr.None, "2 [2]")
	expect(v.OnStopReplica("t", 0, 5, true), kerr.FencedLeaderEpoch, "unchanged")
	expect(v.OnStopReplica("t", 0, 6, false), kerr.None, "-1 [2]")
	expect(assign(state(2, 6, 7, 2)), kerr.None, "2 [2]")

	err := store(v, TopicConfigPath("t"), znode.Config{"retention.ms": "-1"}.Encode())
	expect(update(v, topicID, state(Deleting, 6, 7)), kerr.None, "unchanged")
	if err != nil || v.Image().Topic("t") != nil || v.Image().Config(meta.ConfigTopic, "t") == nil {
		t.Errorf("a topic that is being deleted must be hidden and keep its config: %v", err)
	}
	expect(v.OnStopReplica("t", 0, Deleting, true), kerr.None, "deleted")
	if v.Hosts("t", 0) || len(v.SettingPaths()) > 0 || v.Image().Config(meta.ConfigTopic, "t") != nil {
		t.Error("the deleted topic left something behind")
	}
}

func TestUpdateMetadata_PartialTopicsAndNewIDs(t *testing.T) {
	v, p := newView(), state(1, 0, 0, 1)
	p.Number, p.Offline = 1, []meta.NodeID{2}
	live := map[meta.NodeID]znode.Broker{2: {Endpoints: []record.EndPoint{{Name: "L", Host: "h"}}}}
	v.OnLiveBrokers(live)
	v.OnUpdateMetadata(Topic{"t", topicID, []Partition{p}},
		znode.Assignment{TopicID: topicID, Partitions: map[int32][]meta.NodeID{0: {3}, 1: {1, 2}, 2: {3}}})
	img := v.Drain().Image
	if got := img.Topic("t").Partitions; len(got) != 3 || got[0].Leader != meta.NoNode ||
		!got[1].DirOnline(img.Broker(1)) || got[1].DirOnline(img.Broker(2)) {
		t.Errorf("%d partitions: %+v, %+v", len(got), got[0], got[1])
	}
	if v.OnLiveBrokers(live); !v.Drain().Delta.Empty() {
		t.Error("the same brokers changed the image")
	}
	v.OnLiveBrokers(nil)
	update(v, otherID, p)
	if e := v.Drain(); e.Image.Topic("t").ID != otherID || len(e.Delta.Deleted) > 0 ||
		e.Image.Broker(1) == nil || e.Image.Broker(2) != nil {
		t.Errorf("after a new id and no live brokers: %+v", e.Delta)
	}
}

func TestRandomRequests_OnlyStopReplicaRemovesAndEpochsNeverFall(t *testing.T) {
	v, random := newView(), rand.New(rand.NewPCG(1, 2))
	small := func() int32 { return random.Int32N(6) - 2 }
	for range 5000 {
		name, id := []string{"a.b", "a_b", ""}[random.IntN(3)], meta.UUID{byte(random.IntN(3))}
		p, remove := state(meta.NodeID(small()), small(), small()), false
		p.Number = small()
		before := v.assigned[name].Partition(p.Number)
		switch random.IntN(3) {
		case 0:
			v.OnLeaderAndISR(name, id, p, meta.UUID{})
		case 1:
			v.OnUpdateMetadata(Topic{name, id, []Partition{p}}, znode.Assignment{})
		default:
			remove = random.IntN(2) == 0
			v.OnStopReplica(name, p.Number, p.LeaderEpoch, remove)
		}
		v.Drain()
		after := v.assigned[name].Partition(p.Number)
		if before != nil && !remove && (after == nil || after.LeaderEpoch < before.LeaderEpoch) {
			t.Fatalf("%+v became %+v", before, after)
		}
	}
}

// commit plans records, and reads the written znode back.
func commit(t *testing.T, v *View, recs ...record.Metadata) Write {
	t.Helper()
	writes, err := v.PlanWrites(zkmeta.EncodeRecords(recs))
	if err != nil || len(writes) != 1 {
		t.Fatalf("planned %v: %v", writes, err)
	}
	if err := store(v, writes[0].Path, writes[0].Data); err != nil {
		t.Fatal(err)
	}
	return writes[0]
}

func TestPasswords_AreStoredEncrypted(t *testing.T) {
	v := newView()
	password := &record.Config{ResourceType: int8(meta.ConfigBroker), ResourceName: "1", Name: "password", Value: new("hunter2")}
	inImage := func() string { return v.Image().Config(meta.ConfigBroker, "1")["password"] }
	first := commit(t, v, password)
	if bytes.Contains(first.Data, []byte("hunter2")) || inImage() != "hunter2" {
		t.Fatalf("stored %s", first.Data)
	}
	v.cfg.Passwords = znode.PasswordEncoder{Secret: "next", OldSecret: "secret"}
	writes, err := v.PlanReencryption()
	v.cfg.Passwords.OldSecret = ""
	if err := errors.Join(err, store(v, first.Path, writes[0].Data)); err != nil || inImage() != "hunter2" {
		t.Errorf("after a change of secret: %v", err)
	}
	if err := store(v, first.Path, first.Data); !errors.Is(err, znode.ErrWrongSecret) || inImage() != "" {
		t.Errorf("under the wrong secret: %v", err)
	}
	v.cfg.Passwords.Secret = ""
	if _, err := v.PlanWrites(zkmeta.EncodeRecords([]record.Metadata{password})); !errors.Is(err, znode.ErrNoSecret) {
		t.Errorf("without a secret: %v", err)
	}
}

func TestACLsAndTokens(t *testing.T) {
	v := newView()
	entry := &record.AccessControlEntry{
		ResourceType: 2, PatternType: znode.Literal, ResourceName: "t", Principal: "User:a", Host: "*",
		Operation: 3, PermissionType: 3,
	}
	if w := commit(t, v, entry); w.Path != "/kafka-acl/Topic/t" || w.Exists || string(w.Notification) != "TOPIC:t" {
		t.Errorf("creation: %+v", w)
	}
	id := slices.Collect(v.Image().ACLs())[0].ID
	if w := commit(t, v, &record.RemoveAccessControlEntry{ID: id}); w.Data != nil || w.Version != 1 {
		t.Errorf("removal: %+v", w)
	}
	entry.Host = "10.0.0.0/8"
	if _, err := v.PlanWrites(zkmeta.EncodeRecords([]record.Metadata{entry})); err == nil {
		t.Error("a CIDR host was stored")
	}
	commit(t, v, &record.DelegationToken{TokenID: "x", Owner: "User:a", Requester: "User:a"})
	created := v.Image().Token("x")
	if commit(t, v, &record.RemoveDelegationToken{TokenID: "x"}); created == nil || v.Image().Token("x") != nil {
		t.Error("the token did not come and go")
	}
}

func TestMalformedSettings_FailSafely(t *testing.T) {
	v := newView()
	for _, at := range []string{"/kafka-acl/Topic/t", "/config/topics/t", "/config/brokers/1", znode.TokenPath("x")} {
		if err := store(v, at, []byte("{")); err == nil || !strings.Contains(err.Error(), at) {
			t.Errorf("store(%s) = %v; want an error that names the path", at, err)
		}
	}
	img := v.Image()
	if acls := slices.Collect(img.ACLs()); len(acls) != 1 || acls[0].Principal != "User:*" || acls[0].PermissionType != 2 {
		t.Errorf("the topic is not closed to everybody: %v", acls)
	}
	if img.Config(meta.ConfigTopic, "t")["retention.ms"] != "-1" ||
		img.Config(meta.ConfigBroker, "1")["log.retention.ms"] != "malformed" {
		t.Error("default retention applies")
	}
}
