package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/telemetry"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/otlp"
	"github.com/kalda/kalda/internal/kafka/broker/clientmetrics"
	"github.com/kalda/kalda/internal/kafka/wire"
)

func telemetryClient(r *wire.Request, instance [16]byte) telemetry.Client {
	return telemetry.Client{
		Instance: instance, ID: r.ClientID, Software: r.Conn.Software, SoftwareVersion: r.Conn.SoftwareVersion,
		Address: r.Conn.Remote.Addr().Unmap().String(), Port: r.Conn.Remote.Port(),
	}
}

// serveGetTelemetrySubscriptions tells a client which metrics to push, and assigns it an instance id if it
// has none.
func (b *Broker) serveGetTelemetrySubscriptions(r *wire.Request, req *kmsg.GetTelemetrySubscriptionsRequest) {
	resp := kmsg.NewPtrGetTelemetrySubscriptionsResponse()
	id := req.ClientInstanceID
	if id == ([16]byte{}) {
		id = clientmetrics.NewInstanceID()
	}
	client := telemetryClient(r, id)
	plan, code := b.telemetry.Subscribe(&client)
	resp.ErrorCode = int16(code)
	if code == kerr.None {
		resp.ClientInstanceID, resp.SubscriptionID = id, plan.ID
		resp.AcceptedCompressionTypes = []int8{
			int8(batch.Zstd), int8(batch.LZ4), int8(batch.Gzip), int8(batch.Snappy),
		}
		resp.PushIntervalMillis = int32(plan.Interval.Milliseconds())
		resp.TelemetryMaxBytes = int32(b.cfg.Node.Int(setting.TelemetryMaxBytes))
		resp.RequestedMetrics = plan.Metrics
	}
	r.Reply(resp)
}

// servePushTelemetry stores a client's metrics. They appear at /metrics until the client stops pushing.
func (b *Broker) servePushTelemetry(r *wire.Request, req *kmsg.PushTelemetryRequest) {
	resp := kmsg.NewPtrPushTelemetryResponse()
	resp.ErrorCode = int16(b.storePush(r, req))
	r.Reply(resp)
}

func (b *Broker) storePush(r *wire.Request, req *kmsg.PushTelemetryRequest) kerr.Code {
	if req.ClientInstanceID == ([16]byte{}) {
		return kerr.InvalidRequest
	}
	client := telemetryClient(r, req.ClientInstanceID)
	if code := b.telemetry.AdmitPush(&client, req.SubscriptionID, req.Terminating); code != kerr.None {
		return code
	}
	codec := batch.Codec(req.CompressionType)
	switch {
	case codec < batch.None || codec > batch.Zstd:
		return kerr.UnsupportedCompressionType
	case len(req.Metrics) > b.cfg.Node.Int(setting.TelemetryMaxBytes):
		return kerr.TelemetryTooLarge
	case len(req.Metrics) == 0:
		return kerr.None
	}
	raw := req.Metrics
	if codec != batch.None {
		var err error
		if raw, err = b.telemetry.Decompressor.Decompress(nil, codec, raw); err != nil {
			b.log.Warn("cannot decompress pushed client metrics", "client", r.ClientID, "remote", r.Conn.Remote, "error", err)
			return kerr.InvalidRecord
		}
	}
	points, err := otlp.Decode(raw, b.cfg.Node.Int(setting.KaldaMaxTelemetryMetricsPerClient))
	if err != nil {
		b.log.Warn("cannot decode pushed client metrics", "client", r.ClientID, "remote", r.Conn.Remote, "error", err)
		return kerr.InvalidRecord
	}
	b.telemetry.Store(&client, points)
	return kerr.None
}
