package broker

import (
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/obs"
)

func (f *fixture) subscribe(name string, kv ...string) {
	f.t.Helper()
	for i := 0; i < len(kv); i += 2 {
		f.apply(&record.Config{ResourceType: 16, ResourceName: name, Name: kv[i], Value: &kv[i+1]})
	}
}

// gaugeOf encodes an OTLP MetricsData message with one gauge.
func gaugeOf(name string, value float64) []byte {
	field := func(n protowire.Number, b []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, n, protowire.BytesType), b)
	}
	point := protowire.AppendFixed64(protowire.AppendTag(nil, 4, protowire.Fixed64Type), math.Float64bits(value))
	metric := append(field(1, []byte(name)), field(5, field(1, point))...)
	return field(1, field(2, field(2, metric)))
}

func TestTelemetry(t *testing.T) {
	f := start(t, withSettings(t, "telemetry.max.bytes=2000", "kalda.max.telemetry.metrics.per.client=3"))
	f.subscribe("s", "metrics", "org.apache.kafka.", "interval.ms", "100")
	c := f.dial()
	ask := kmsg.NewPtrGetTelemetrySubscriptionsRequest()
	subscription := roundTrip[*kmsg.GetTelemetrySubscriptionsResponse](c, ask, 0)
	if subscription.ErrorCode != 0 || subscription.ClientInstanceID == ([16]byte{}) || subscription.PushIntervalMillis != 100 ||
		subscription.TelemetryMaxBytes != 2000 || len(subscription.RequestedMetrics) != 1 || len(subscription.AcceptedCompressionTypes) != 4 {
		t.Fatalf("GetTelemetrySubscriptions = %+v; want an instance id, 100 ms, 2000 bytes, one metric and four codecs",
			subscription)
	}
	push := func(id [16]byte, sub int32, codec int8, metrics []byte) kerr.Code {
		req := kmsg.NewPtrPushTelemetryRequest()
		req.ClientInstanceID, req.SubscriptionID, req.CompressionType, req.Metrics = id, sub, codec, metrics
		req.Terminating = false
		return kerr.Code(roundTrip[*kmsg.PushTelemetryResponse](c, req, 0).ErrorCode)
	}
	zipped, err := batch.Compress(nil, batch.Zstd, 3, gaugeOf("org.apache.kafka.lag.max", 7.5))
	if err != nil {
		t.Fatal(err)
	}
	fresh := func() ([16]byte, int32) {
		r := roundTrip[*kmsg.GetTelemetrySubscriptionsResponse](c, kmsg.NewPtrGetTelemetrySubscriptionsRequest(), 0)
		return r.ClientInstanceID, r.SubscriptionID
	}
	if code := push(subscription.ClientInstanceID, subscription.SubscriptionID, int8(batch.Zstd), zipped); code != kerr.None {
		t.Fatal(code)
	}
	var got []obs.Sample
	f.CollectClientMetrics(func(s obs.Sample) { got = append(got, s) })
	if len(got) != 1 || got[0].Value != 7.5 || got[0].Desc.Name != "org_apache_kafka_lag_max" {
		t.Errorf("CollectClientMetrics() gave %+v; want only org_apache_kafka_lag_max = 7.5", got)
	}
	many := gaugeOf("a", 1)
	for range 3 {
		many = append(many, gaugeOf("a", 1)...)
	}
	for _, bad := range []struct {
		name    string
		codec   int8
		metrics []byte
		want    kerr.Code
	}{
		{"too large", 0, make([]byte, 2001), kerr.TelemetryTooLarge},
		{"unknown codec", 9, []byte("x"), kerr.UnsupportedCompressionType},
		{"invalid zstd data", int8(batch.Zstd), []byte("not zstd"), kerr.InvalidRecord},
		{"invalid protobuf", 0, []byte{0xff}, kerr.InvalidRecord},
		{"too many metrics", 0, many, kerr.InvalidRecord},
	} {
		id, sub := fresh()
		if code := push(id, sub, bad.codec, bad.metrics); code != bad.want {
			t.Errorf("%s: %v, want %v", bad.name, code, bad.want)
		}
	}
	if code := push([16]byte{}, subscription.SubscriptionID, 0, nil); code != kerr.InvalidRequest {
		t.Errorf("no id: %v", code)
	}
	id, sub := fresh()
	if code := push(id, sub+1, 0, nil); code != kerr.UnknownSubscriptionID {
		t.Errorf("unknown subscription id: %v", code)
	}
}

// The telemetry APIs are not advertised if the node cannot export metrics nor, with TelemetryIfSubscribed, without a
// subscription.
func TestTelemetryIsAdvertisedOnlyIfUsable(t *testing.T) {
	advertised := func(f *fixture) (n int) {
		resp := roundTrip[*kmsg.ApiVersionsResponse](f.dial(), kmsg.NewPtrApiVersionsRequest(), 0)
		for _, k := range resp.ApiKeys {
			if k.ApiKey == 71 || k.ApiKey == 72 {
				n++
			}
		}
		return n
	}
	if n := advertised(start(t, func(c *Config) { c.MaxTelemetryClients = 0 })); n != 0 {
		t.Errorf("with telemetry off: %d APIs", n)
	}
	f := start(t, func(c *Config) { c.TelemetryIfSubscribed = true })
	if n := advertised(f); n != 0 {
		t.Errorf("without a subscription: %d APIs", n)
	}
	f.subscribe("s", "metrics", "org.apache.kafka.")
	if n := advertised(f); n != 2 {
		t.Errorf("with a subscription: %d APIs, want 2", n)
	}
}
