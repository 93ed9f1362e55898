package clientmetrics

import (
	"testing"

	"github.com/kalda/kalda/internal/format/otlp"
)

func TestSeriesNames(t *testing.T) {
	for name, want := range map[string]string{
		"org.apache.kafka.producer.record.total": "org_apache_kafka_producer_record_total",
		"kafka_server_brokertopicmetrics_x":      "client_kafka_server_brokertopicmetrics_x_total", "": "client_client_total",
	} {
		if s := toSample([16]byte{1}, "c", &otlp.Point{Name: name, Monotonic: true}); s.Desc.Name != want {
			t.Errorf("%q is exported as %q", name, s.Desc.Name)
		}
	}
}
