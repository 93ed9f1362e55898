package ensemble_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/node/zkconsole"
	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/internal/zookeeper/ensemble"
)

func TestMetrics_CertificateExpiry(t *testing.T) {
	s, web := ensemble.ServeTLS(t, certtest.NewCA(t),
		"metricsProvider.className=PrometheusMetricsProvider\nmetricsProvider.httpPort=0\nmetricsProvider.httpHost=127.0.0.1")
	console, err := zkconsole.Start(s, "127.0.0.1:0", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer console.Close(t.Context())
	for _, url := range []string{console.URL(), fmt.Sprint("http://", web.Metrics, "/")} {
		_, text := ensemble.RequestAs(t, "", http.MethodGet, url+"metrics", "")
		_, text, _ = strings.Cut(text, `kalda_listener_certificate_expiry_timestamp_seconds{listener="client"}`)
		var got float64
		if _, err := fmt.Sscan(text, &got); err != nil || int64(got) != s.Security().Clients.TLS.Certificate().NotAfter.Unix() {
			t.Errorf("%s: the certificate expires at %f: %v", url, got, err)
		}
	}
}
