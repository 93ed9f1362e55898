//go:build long

package destination

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	clienterr "github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	saslplain "github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

// withUser runs a test with a user who has no rights yet. The fixture's own clients may do anything.
func withUser(t *testing.T, test func(f *fixture, user *kgo.Client)) {
	config := clustertest.Config{Combined: 1, Properties: []string{
		"listeners=PLAINTEXT://node1:9092,CONTROLLER://node1:9093,USERS://node1:9094",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
		"sasl.enabled.mechanisms=PLAIN",
		"listener.name.users.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_u=pw;",
	}}
	run(t, config, func(_ *testing.T, f *fixture) {
		test(f, f.Client(kgo.SeedBrokers("node1:9094"), kgo.SASL(saslplain.Auth{User: "u", Pass: "pw"}.AsMechanism())))
	})
}

func (f *fixture) allow(acls *kadm.ACLBuilder, operations ...kadm.ACLOperation) {
	acls.Allow("User:u").ResourcePatternType(kadm.ACLPatternLiteral).Operations(operations...)
	_, err := f.Admin().CreateACLs(f.ctx, acls)
	f.is(err, nil)
}

func TestWriterNeedsClusterAction(t *testing.T) {
	withUser(t, func(f *fixture, user *kgo.Client) {
		f.allow(kadm.NewACLs().Topics("t"), kadm.OpCreate, kadm.OpAlter, kadm.OpAlterConfigs, kadm.OpRead, kadm.OpWrite)
		f.create()
		f.w = New(user)
		_, err := f.w.Check(f.ctx)
		f.is(err, kerr.ClusterAuthorizationFailed)
		f.is(f.try(Append{Batches: plain(0, "a")}).Err, kerr.ClusterAuthorizationFailed)
		grown := topicWith()
		grown.Partitions = 3
		f.is(f.ensure(grown).Err, kerr.ClusterAuthorizationFailed)
		f.allow(kadm.NewACLs().Clusters(), kadm.OpClusterAction)
		f.copy(0, plain(0, "a"))
		f.promote(f.mirrors())
	})
}

func TestMirrorSettingNeedsClusterAction(t *testing.T) {
	withUser(t, func(f *fixture, client *kgo.Client) {
		user, denied := kadm.NewClient(client), clienterr.ClusterAuthorizationFailed
		f.allow(kadm.NewACLs().Topics("*"), kadm.OpAll)
		value := tags.MirrorSetting{State: tags.MirrorAdopting}.String()
		_, err := user.CreateTopic(f.ctx, 1, 1, map[string]*string{tags.MirrorKey: &value}, "own")
		f.is(err, denied)

		f.CreateTopic("own", 1, 1)
		f.CreateTopic("marked", 1, 1, tags.MirrorKey+"="+value)
		outcome := func(results kadm.AlterConfigsResponses, err error) error {
			f.is(err, nil)
			return results[0].Err
		}
		set := []kadm.AlterConfig{{Name: tags.MirrorKey, Value: &value}}
		remove := []kadm.AlterConfig{{Name: tags.MirrorKey, Op: kadm.DeleteConfig}}
		f.is(outcome(user.AlterTopicConfigs(f.ctx, set, "own")), denied)
		f.is(outcome(user.AlterTopicConfigsState(f.ctx, set, "own")), denied)
		// A program that writes back what it has read, or omits the key, changes nothing.
		f.is(outcome(user.AlterTopicConfigsState(f.ctx, set, "marked")), nil)
		f.is(outcome(user.AlterTopicConfigsState(f.ctx, nil, "marked")), nil)
		f.is(outcome(user.AlterTopicConfigs(f.ctx, remove, "marked")), denied)
		f.allow(kadm.NewACLs().Clusters(), kadm.OpClusterAction)
		f.is(outcome(user.AlterTopicConfigs(f.ctx, remove, "marked")), nil)
	})
}

func TestMirrorsTopicNeedsClusterAction(t *testing.T) {
	withUser(t, func(f *fixture, client *kgo.Client) {
		const topic = mirrorlog.Topic
		user := kadm.NewClient(client)
		f.allow(kadm.NewACLs().Topics("*"), kadm.OpAll)
		f.allow(kadm.NewACLs().Clusters(), kadm.OpCreate, kadm.OpDelete, kadm.OpAlter)
		for _, name := range []string{topic, "__kalda.mirror", mirrorlog.PrivateTopic} {
			_, err := user.CreateTopic(f.ctx, 1, 1, nil, name)
			f.is(err, clienterr.ClusterAuthorizationFailed)
		}
		f.CreateTopic(topic, 1, 1)
		changeAll := func(want error) {
			described, err := user.DescribeTopicConfigs(f.ctx, topic)
			f.is(err, nil)
			f.is(described[0].Err, nil)
			f.is(client.ProduceSync(f.ctx, &kgo.Record{Topic: topic}).FirstErr(), want)
			altered, _ := user.AlterTopicConfigsState(f.ctx, nil, topic)
			f.is(altered[0].Err, want)
			purged, _ := user.DeleteRecords(f.ctx, kadm.Offsets{topic: {0: {Topic: topic}}})
			f.is(purged.Error(), want)
			grown, _ := user.UpdatePartitions(f.ctx, 2, topic)
			f.is(grown.Error(), want)
			_, err = user.DeleteTopic(f.ctx, topic)
			f.is(err, want)
		}
		changeAll(clienterr.TopicAuthorizationFailed)
		f.allow(kadm.NewACLs().Clusters(), kadm.OpClusterAction)
		changeAll(nil)
	})
}
