package config

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kalda/kalda/internal/config/schema"
)

// A group's own values take precedence over the broker's, and both are clamped to the broker's limits.
func TestShare_GroupValuesOverrideTheBrokers(t *testing.T) {
	text := "process.roles=broker,controller\nnode.id=1\nlisteners=PLAINTEXT://:9092,CONTROLLER://:9093\n" +
		"controller.listener.names=CONTROLLER\ncontroller.quorum.voters=1@localhost:9093\nlog.dirs=/a\n"
	s, _, err := load(t, text, "group.share.record.lock.duration.ms=20000", "group.share.max.delivery.count.limit=6")
	if err != nil {
		t.Fatal(err)
	}
	want := ShareConfig{
		LockDuration: 20 * time.Second, MaxDeliveries: 5, MaxInFlight: 2000, Renew: true, Reset: "latest",
		DeadLetters: DeadLetterConfig{Prefix: "dlq."},
	}
	if d := cmp.Diff(want, s.Share(nil, Dynamic{})); d != "" {
		t.Error(d)
	}
	got := s.Share(map[string]string{
		"share.record.lock.duration.ms": "1000", "share.delivery.count.limit": "9", "share.isolation.level": "read_committed",
		"share.auto.offset.reset": "by_duration:P1DT2H3M4.5S", "share.renew.acknowledge.enable": "false",
		"share.partition.max.record.locks": "300", "errors.deadletterqueue.topic.name": "bad",
		"errors.deadletterqueue.copy.record.enable": "true",
	}, Dynamic{Default: map[string]string{
		"errors.deadletterqueue.topic.name.prefix": "", "errors.deadletterqueue.auto.create.topics.enable": "true",
	}})
	want = ShareConfig{
		LockDuration: 15 * time.Second, MaxDeliveries: 6, MaxInFlight: 300, ReadCommitted: true, Reset: "by_duration",
		ResetDuration: 26*time.Hour + 3*time.Minute + 4500*time.Millisecond,
		DeadLetters:   DeadLetterConfig{Topic: "bad", CopyRecord: true, AutoCreate: true},
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
	for _, bad := range []string{"", "by_duration:", "by_duration:P", "by_duration:PT", "by_duration:PT1.5H", "by_duration:-PT1S", "P1D"} {
		if _, ok := schema.ParseResetDuration(bad); ok {
			t.Errorf("%q was accepted as a duration", bad)
		}
	}
}

// Dead letters are written only with Apache Kafka's default manager class.
func TestShare_NoOpManagerWritesNoDeadLetters(t *testing.T) {
	text := "process.roles=broker,controller\nnode.id=1\nlisteners=PLAINTEXT://:9092,CONTROLLER://:9093\n" +
		"controller.listener.names=CONTROLLER\ncontroller.quorum.voters=1@localhost:9093\nlog.dirs=/a\n"
	const key = "group.share.dlq.manager.class.name="
	for _, class := range []string{"", "org.apache.kafka.server.share.dlq.NoOpShareGroupDLQManager"} {
		s, _, err := load(t, text, key+class)
		if err != nil {
			t.Fatal(err)
		}
		got := s.Share(map[string]string{"errors.deadletterqueue.topic.name": "dlq.x"}, Dynamic{}).DeadLetters
		if got != (DeadLetterConfig{}) {
			t.Errorf("manager %q: DeadLetters = %+v; want the zero value", class, got)
		}
	}
	if _, _, err := load(t, text, key+"my.Own"); err == nil {
		t.Error("an unknown class was accepted")
	}
}
