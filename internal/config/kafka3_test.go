package config

import (
	"math"
	"testing"
)

func TestTimestampLimitsFollowTheMetadataVersion(t *testing.T) {
	for _, c := range []struct {
		difference string
		kafka3     bool
		want       int64
	}{
		{"5000", true, 5000},
		{"soon", true, math.MaxInt64},
		{"5000", false, 3600000},
	} {
		s, _, err := BuiltIn(t.TempDir(), []string{keyBrokerTimestampDifference + "=" + c.difference})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := s.Topic(nil, Dynamic{Kafka3: c.kafka3}); err != nil || got.TimestampAfterMaxMs != c.want {
			t.Errorf("%+v: the limit is %d, and the error %v", c, got.TimestampAfterMaxMs, err)
		}
	}
}

func TestStoredValuesOfKafka3BecomeTheNewMinimum(t *testing.T) {
	s, _, err := BuiltIn(t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	got, _ := s.Topic(map[string]string{"flush.messages": "0", "segment.bytes": "10000"}, Dynamic{})
	if got.FlushMessages != 1 || got.SegmentBytes != 1<<20 {
		t.Errorf("a sync after %d records, and segments of %d bytes", got.FlushMessages, got.SegmentBytes)
	}
	small := map[string]string{"log.segment.bytes": "10000"}
	for _, dyn := range []Dynamic{{Broker: small}, {Default: small}} {
		if got, _ := s.Topic(nil, dyn); got.SegmentBytes != 1<<20 {
			t.Errorf("%+v: segments of %d bytes", dyn, got.SegmentBytes)
		}
	}
}

func TestABrokerDescribesTheDefaultsOfKafka3(t *testing.T) {
	s, _, err := BuiltIn(t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	dyn := Dynamic{Kafka3: true, Default: map[string]string{keyBrokerTimestampDifference: "5000"}}
	has := func(list []Entry, want string) bool {
		return len(list) == 1 && list[0].Value != nil && *list[0].Value == want
	}
	for name, want := range map[string]string{
		keyBrokerTimestampDifference: "5000", keyBrokerDownConversion: "true",
		"log.message.timestamp.after.max.ms": maxLong,
	} {
		if !has(s.DescribeBroker(dyn, name), want) {
			t.Errorf("%s is not described as %s", name, want)
		}
	}
	if !has(s.DescribeDefaultBroker(dyn), "5000") {
		t.Error("the cluster's default is hidden")
	}
}
