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
