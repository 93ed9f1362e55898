package migrate

import (
	"maps"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

const passwordKey = "listener.name.other.ssl.key.password"

var back = options{back: true}

func (f fixture) putPassword(secret string) {
	encrypted, err := znode.PasswordEncoder{Secret: secret}.Encode("pässword")
	f.must(err)
	f.put("/config/brokers/2", znode.Config{passwordKey: encrypted}.Encode())
}

func TestConvertsAndReturnsTwice(t *testing.T) {
	withStoppedCluster(t, 4, func(f fixture) {
		kept := map[string][]byte{
			"/config/users/CN%3Da":                    znode.Config{"SCRAM-SHA-256": "salt=AQ==,stored_key=Ag==,server_key=Aw==,iterations=4096"}.Encode(),
			"/config/users/<default>/clients/app":     znode.Config{"producer_byte_rate": "20000000"}.Encode(),
			"/kafka-acl-extended/prefixed/Topic/logs": znode.ACLs{{Principal: "User:a", Host: "*", Operation: 3, Permission: 2}}.Encode(),
			"/delegation_token/tokens/id": znode.EncodeToken(&record.DelegationToken{
				Owner: "User:a", Requester: "User:a", TokenID: "id", MaxTime: 1 << 50, ExpirationTime: 1 << 50,
			}),
			"/config/topics/t":  f.tree()["/config/topics/t"].Data,
			"/brokers/topics/t": f.tree()["/brokers/topics/t"].Data,
		}
		for at, data := range kept {
			f.put(at, data)
		}
		f.putPassword("secret")
		f.put("/brokers/topics/doomed", []byte(`{"version":1,"partitions":{"0":[9]}}`))
		f.put(znode.DeleteTopicPath("doomed"), nil)
		values := "a"
		for _, topic := range []string{"first", "second"} {
			f.changesNothing(f.Nodes[3], options{controllers: quorum, dryRun: true}, "")
			f.convert(options{controllers: quorum}, f.Nodes[3])
			f.refusesToStart(f.Nodes[3], oldFile, "KRaft")
			f.refusesToStart(f.Nodes[0], oldFile, "KRaft")
			f.convert(options{}, f.Nodes...)
			f.start(newFile)
			f.CreateTopic(topic, 1, 3)
			f.Produce(topic, 0, "x")
			f.Produce("t", 0, "k")
			f.stop()
			f.changesNothing(f.Nodes[0], options{}, "")
			f.changesNothing(f.Nodes[0], options{back: true, dryRun: true}, "")
			f.convert(back, f.Nodes[3], f.Nodes[0])
			f.refusesToStart(f.Nodes[0], newFile, "back to ZooKeeper")
			f.refusesToStart(f.Nodes[0], oldFile, "KRaft")
			f.convert(back, f.Nodes...)
			f.start(oldFile)
			f.Produce("t", 0, "z")
			values += "kz"
			f.expect("t", values)
			f.expect(topic, "x")
			f.AwaitConverged("t", 0)
			f.stop()
		}
		tree := f.tree()
		kept["/brokers/topics/doomed"] = nil
		for at, data := range kept {
			if string(tree[at].Data) != string(data) {
				f.t.Errorf("%s holds %s, want %s", at, tree[at].Data, data)
			}
		}
		stored, _ := znode.DecodeConfig(tree["/config/brokers/2"].Data)
		if password, err := (znode.PasswordEncoder{Secret: "secret"}).Decode(stored[passwordKey]); password != "pässword" {
			f.t.Errorf("the password is %q: %v", password, err)
		}
	})
}

// Whichever majority reports, ZooKeeper must get the topic that one controller never saw.
func TestReturnTakesTheNewestLogOfAMajority(t *testing.T) {
	withStoppedCluster(t, 3, func(f fixture) {
		f.convert(options{controllers: quorum}, f.Nodes...)
		f.start(newFile)
		stale, current := f.Nodes[0], f.Nodes[1]
		stale.Stop()
		f.CreateTopic("late", 1, 2)
		f.changesNothing(stale, back, "node 2 is running")
		f.stop()
		restore := f.checkpoint()
		for _, order := range [][]*clustertest.Node{{stale, current}, {current, stale}} {
			restore()
			f.convert(back, order...)
			if tree := f.tree(); tree["/brokers/topics/late"].Data == nil || tree["/controller"].Data != nil {
				f.t.Errorf("with %s first, ZooKeeper has %v", order[0].Host, tree.Paths())
			}
		}
		restore()
		f.must(current.Disk.RemoveAll("/data/" + liveFolder))
		f.convert(back, stale, current, current)
		f.refusesToStart(stale, oldFile, "KRaft")
	})
}

func TestEitherDirectionCanBeAbandoned(t *testing.T) {
	withStoppedCluster(t, 3, func(f fixture) {
		f.convert(options{controllers: quorum}, f.Nodes[0])
		f.changesNothing(f.Nodes[1], options{controllers: "2@node2:9093"}, "began with")
		f.put("/config/topics/t", znode.Config{"flush.ms": "5"}.Encode())
		f.changesNothing(f.Nodes[1], options{}, "has changed")
		f.convert(back, f.Nodes...)
		f.start(oldFile)
		f.expect("t", "a")
		f.stop()

		f.convert(options{controllers: quorum}, f.Nodes...)
		f.start(newFile)
		f.Produce("t", 0, "b")
		f.stop()
		f.convert(back, f.Nodes[0])
		f.convert(options{}, f.Nodes[0])
		f.start(newFile)
		f.expect("t", "ab")
	})
}

// A healthy controller that was away for long keeps the log that the leader's snapshot replaced.
func TestDedicatedControllerWithACopyOfItsLog(t *testing.T) {
	withStoppedCluster(t, 1, func(f fixture) {
		controller := f.Add(100, clustertest.Controller)
		f.configure(controller, "")
		forward := options{controllers: "100@node2:9093", dedicated: true}
		f.convert(forward, f.Nodes...)
		f.start(newFile)
		f.stop()
		f.must(controller.Disk.MkdirAll("/data/__cluster_metadata-0."+strings.Repeat("0", 32)+"-stray", 0o755))
		f.convert(back, f.Nodes...)
		f.convert(forward, f.Nodes...)
		f.start(newFile)
		f.expect("t", "a")
	})
}

func TestDedicatedController(t *testing.T) {
	withStoppedCluster(t, 2, func(f fixture) {
		controller := f.Add(100, clustertest.Controller)
		f.configure(controller, "")
		f.changesNothing(controller, options{controllers: "100@node3:9093"}, "no broker has used")
		f.convert(options{controllers: "100@node3:9093", dedicated: true}, f.Nodes...)
		f.start(newFile)
		f.Produce("t", 0, "b")
		f.stop()
		disk := controller.Disk
		controller.Wipe()
		f.configure(controller, "")
		f.changesNothing(controller, back, "mounts")
		f.changesNothing(controller, options{}, "mounts")
		controller.Disk = disk
		f.convert(back, f.Nodes...)
		f.start(oldFile, f.Nodes[:2]...)
		f.expect("t", "ab")
	})
}

func TestRefusesBeforeChangingAnything(t *testing.T) {
	withStoppedCluster(t, 3, func(f fixture) {
		n, restore := f.Nodes[0], f.checkpoint()
		property := func(text string) func() { return func() { f.configure(n, text) } }
		put := func(at, data string) func() { return func() { f.put(at, []byte(data)) } }
		write := func(name, data string) func() { return func() { f.must(vfs.WriteFile(n.Disk, name, []byte(data))) } }
		for reason, arrange := range map[string]func(){
			"brokers are running: 2": put("/brokers/ids/2", "{}"),
			"controller is running":  put("/controller", "{}"),
			"online migration":       put("/migration", "{}"),
			"reassignment":           put(znode.ReassignmentsPath, "{}"),
			"topics/t: Invalid":      put("/config/topics/t", `{"version":1,"config":{"segment.bytes":"1000"}}`),
			"clients/c: Quota":       put("/config/clients/c", `{"version":1,"config":{"producer_byte_rate":"0"}}`),
			"/0/state: malformed":    put(znode.PartitionStatePath("t", 0), "{"),
			"/kafka-acl/Topic/t":     put("/kafka-acl/Topic/t", "[]"),
			"lacks partition 0":      put("/brokers/topics/gap", `{"partitions":{"1":[1]}}`),
			"holds cluster other":    put("/cluster/id", `{"id":"other"}`),
			"log.segment.bytes":      property("log.segment.bytes=1000"),
			"quota.producer.default": property("quota.producer.default=5"),
			"super.users":            property("authorizer.class.name=kafka.security.authorizer.AclAuthorizer"),
			"does not authenticate":  property("authorizer.class.name=kafka.security.authorizer.AclAuthorizer\nsuper.users=User:a"),
			"no Kafka cluster":       property("zookeeper.connect=zk1:2181/wrong"),
			"belongs to broker 1":    property("broker.id=2"),
			"no broker has used":     property("log.dirs=/elsewhere"),
			"quotes":                 property(`zookeeper.connect="zk1:2181"`),
			"has other content":      write(newFile, "# mine"),
			"has the topic id":       write(f.folder(n)+"/partition.metadata", "version: 0\ntopic_id: "+clustertest.ClusterID),
			"no topic id":            write(f.folder(n)+"/partition.metadata", "damaged"),
			"--secret-from":          func() { f.putPassword("another") },
			"running on /more":       func() { _, _ = n.Disk.Lock("/more/.lock") },
			"has no folder": func() {
				f.put(znode.PartitionStatePath("t", 0), znode.PartitionState{Leader: 1, ISR: []znode.NodeID{1}}.Encode())
				f.must(n.Disk.RemoveAll(f.folder(n)))
			},
		} {
			arrange()
			f.changesNothing(n, options{controllers: quorum}, reason)
			restore()
		}
		f.changesNothing(n, options{}, "brokers [2 3] hold replicas")
		f.changesNothing(n, options{controllers: "1@node1"}, "id@host:port")
		f.changesNothing(n, options{controllers: "1@node1:9093,7@node2:9093"}, "controllers [7] are not among")
		f.changesNothing(n, back, "was not converted")

		f.putPassword("another")
		write("/2.properties", "zookeeper.connect=zk1\npassword.encoder.secret=another")()
		f.convert(options{controllers: quorum, secretFiles: []string{"/2.properties"}}, n)
	})
}

// Apache's zookeeper-security-migration leaves an empty /migration (KAFKA-19480).
func TestEmptyMigrationZnodeIsNoOnlineMigration(t *testing.T) {
	withStoppedCluster(t, 1, func(f fixture) {
		f.put(znode.MigrationPath, nil)
		f.convert(options{}, f.Nodes...)
		f.start(newFile)
		f.expect("t", "a")
	})
}

func TestRefusesToReturn(t *testing.T) {
	withStoppedCluster(t, 1, func(f fixture) {
		n := f.Nodes[0]
		f.convert(options{}, n)
		f.start(newFile)
		f.stop()
		restore := f.checkpoint()
		f.configure(n, "log.dirs=/data")
		f.changesNothing(n, back, "not in log.dirs")

		restore()
		commit, err := batch.Build(nil, batch.NoProducer(0, 0, 0), []batch.Record{{Key: []byte{0, 1}, Value: []byte{0, 4}}})
		f.must(err)
		f.must(n.Disk.MkdirAll("/data/__consumer_offsets-0", 0o755))
		f.must(vfs.WriteFile(n.Disk, "/data/__consumer_offsets-0/00000000000000000000.log", commit))
		f.changesNothing(n, back, "format of Kafka 4")
		f.configure(n, "inter.broker.protocol.version=3.9")
		f.convert(back, n)

		restore()
		f.start(newFile)
		_, err = n.Request(f.t.Context(), &kmsg.UpdateFeaturesRequest{
			TimeoutMillis:  10000,
			FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "metadata.version", MaxVersionLevel: 24, UpgradeType: 1}},
		})
		f.must(err)
		f.stop()
		f.changesNothing(n, back, "metadata.version was raised")
	})
}

// A DENY that the brokers do not load would open the resource to whoever a wider ACL allows.
func TestRefusesToReturnWithAnACLThatWouldBeLost(t *testing.T) {
	for name, refusals := range map[string]int{"team.a": 0, "team/a": 1} {
		deny := &record.AccessControlEntry{
			ID: record.UUID{1}, ResourceType: 3, ResourceName: name, PatternType: znode.Literal,
			Principal: "User:a", Host: "*", Operation: 3, PermissionType: 2,
		}
		image, _, err := meta.Empty().Apply(0, 0, 0, [][]byte{record.AppendMetadata(nil, deny, 0)})
		if err != nil {
			t.Fatal(err)
		}
		var m migration
		if m.checkStorable(image); len(m.problems) != refusals {
			t.Errorf("an ACL on %s: got the refusals %q, want %d", name, m.problems, refusals)
		}
	}
}

func TestRefusesToReturnWithAQuotaOrCredentialThatWouldBeLost(t *testing.T) {
	quota := func(kind, name, key string) record.Metadata {
		return &record.ClientQuota{Entity: []record.QuotaEntity{{Type: kind, Name: &name}}, Name: key, Value: 1}
	}
	credential := func(user string, salt []byte) record.Metadata {
		return &record.UserScramCredential{
			Name: user, Mechanism: 1, Salt: salt, StoredKey: []byte{1}, ServerKey: []byte{1}, Iterations: 4096,
		}
	}
	for name, c := range map[string]struct {
		rec      record.Metadata
		refusals int
	}{
		"client id with a slash": {quota(meta.QuotaClient, "a/b%", "producer_byte_rate"), 0},
		"address":                {quota(meta.QuotaIP, "fe80::1", "connection_creation_rate"), 0},
		"address with a zone":    {quota(meta.QuotaIP, "fe80::1%lo", "connection_creation_rate"), 1},
		"user with a slash":      {credential("a/b%", []byte{1}), 0},
		"empty salt":             {credential("a", nil), 1},
	} {
		image, _, err := meta.Empty().Apply(0, 0, 0, [][]byte{record.AppendMetadata(nil, c.rec, 0)})
		if err != nil {
			t.Fatal(err)
		}
		var m migration
		if m.checkStorable(image); len(m.problems) != c.refusals {
			t.Errorf("%s: got the refusals %q, want %d", name, m.problems, c.refusals)
		}
	}
}

func TestLeavesPartitionsAlone(t *testing.T) {
	withStoppedCluster(t, 1, func(f fixture) {
		partition := func() map[string]string {
			files := f.everything(f.Nodes[0])
			maps.DeleteFunc(files, func(name, _ string) bool { return !strings.Contains(name, "/t-0") && name != oldFile })
			return files
		}
		before := partition()
		f.convert(options{}, f.Nodes...)
		f.convert(back, f.Nodes...)
		if after := partition(); !maps.Equal(before, after) {
			f.t.Errorf("the files were %v, and are %v", before, after)
		}
	})
}
