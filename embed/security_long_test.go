//go:build long

package embed_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kalda/kalda/embed"
	"github.com/kalda/kalda/internal/security/jaas"
)

func TestSecuredKafka(t *testing.T) {
	for _, mode := range []string{"KRaft", "ZooKeeper"} {
		t.Run(mode, func(t *testing.T) {
			opts := []embed.Option{
				embed.Nodes(3), embed.TLS(), embed.Topic("t", 1), embed.Topic("team-a", 1), embed.Topic("private", 1),
				embed.User("app@shop", awkwardPassword), embed.User("root", "x"), embed.Set("super.users", "User:root"),
				embed.Allow("app@shop", "topic:t", "Write"), embed.Allow("*", "topic:team-*", "describe"),
			}
			if mode == "ZooKeeper" {
				zoo := embed.ZooKeeper(t, embed.TLS(), embed.User("kafka", awkwardPassword))
				opts = append(opts, embed.Strict(), embed.ZooKeeperMode(settingsOf(t, zoo, "kafka")),
					embed.Set("zookeeper.connect", zoo.Addr()+"/kafka"), embed.Set("zookeeper.set.acl", "true"))
			}
			c, ctx := embed.Kafka(t, opts...), deadline(t)
			must(t, c.Kill())
			must(t, c.Start(ctx))
			must(t, clientOf(t, c, "app@shop").ProduceSync(ctx, kgo.StringRecord("a")).FirstErr())
			for user, want := range map[string]string{"app@shop": "[t team-a]", "root": "[private t team-a]"} {
				topics, err := kadm.NewClient(clientOf(t, c, user)).ListTopics(ctx)
				if got := fmt.Sprint(topics.Names()); err != nil || got != want {
					t.Errorf("%s sees %s (%v), want %s", user, got, err, want)
				}
			}
			if clientOf(t, c, "").Ping(ctx) == nil {
				t.Error("a client without a login was served")
			}
		})
	}
}

func TestUser_Mechanisms(t *testing.T) {
	dir := embed.Dir(t.TempDir())
	must(t, embed.Kafka(t, dir, embed.User("app", "old"), embed.Allow("app", "cluster", "All")).Close())
	c := embed.Kafka(t, dir, embed.User("app", awkwardPassword), embed.Allow("app", "cluster", "All"))
	for password, want := range map[string]error{awkwardPassword: nil, "old": kerr.SaslAuthenticationFailed} {
		auth := scram.Auth{User: "app", Pass: password}
		for _, m := range []sasl.Mechanism{
			auth.AsSha256Mechanism(), auth.AsSha512Mechanism(), plain.Auth{User: "app", Pass: password}.AsMechanism(),
		} {
			if err := clientOf(t, c, "", kgo.SASL(m)).Ping(deadline(t)); !errors.Is(err, want) {
				t.Errorf("%s with %q: %v, want %v", m.Name(), password, err, want)
			}
		}
	}
	modules, err := jaas.ParseInline(settingsOf(t, c, "app").Java["sasl.jaas.config"])
	must(t, err)
	if user, password := jaas.Credentials(modules); user != "app" || password != awkwardPassword {
		t.Errorf("Java's login is %q, %q", user, password)
	}
}
