package mirror

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/transfer/mirror"
)

// rateWindow is the number of reports over which the rate is averaged.
const rateWindow = 10

// display shows the reports of a running mirror, as a line and as metrics.
type display struct {
	line    *cli.ProgressLine
	started time.Time
	recent  []sample
	latest  atomic.Pointer[mirror.Report]
}

type sample struct {
	at    time.Time
	bytes int64
}

func newDisplay(out io.Writer) *display {
	d := &display{line: cli.NewProgressLine(out), started: time.Now(), recent: []sample{{at: time.Now()}}}
	d.latest.Store(&mirror.Report{})
	return d
}

func (d *display) update(r mirror.Report) {
	d.latest.Store(&r)
	oldest := d.recent[0]
	d.recent = append(d.recent[max(len(d.recent)-rateWindow, 0):], sample{time.Now(), r.Bytes})
	rate := float64(r.Bytes-oldest.bytes) / max(time.Since(oldest.at).Seconds(), 1)
	var partitions, stopped int
	var lag int64
	var retrying bool
	var atLeast string
	for _, t := range r.Topics {
		stopped += countStopped(t)
		retrying = retrying || t.Problem != "" && t.State != mirror.StatePromoted
		if t.State == mirror.StateMirroring {
			partitions += len(t.Partitions)
			lag += t.Lag
			if !knowsLag(t) {
				atLeast = "at least "
			}
		}
	}
	text := cli.CountOf(partitions, "partition")
	if stopped > 0 {
		text += fmt.Sprintf(", %d stopped", stopped)
	}
	if retrying {
		text += ", retrying"
	}
	d.line.Update(fmt.Sprintf("%s: %s behind, %s copied, %s/s", text, atLeast+cli.CountOf(lag, "offset"),
		cli.FormatBytes(r.Bytes), cli.FormatBytes(int64(rate))))
}

// countStopped counts a topic that is refused, sealed, or promoted while its source is in use as one
// partition.
func countStopped(t mirror.TopicReport) int {
	sourceInUse := t.Omission == mirrorlog.Stranded || t.Omission == mirrorlog.FailedOver
	if t.Refusal != "" || t.State == mirror.StateSealed || sourceInUse {
		return 1
	}
	return len(t.Stopped())
}

var (
	lagOffsets = &obs.Desc{
		Name: "kalda_mirror_lag_offsets", Kind: obs.KindGauge, Labels: []string{"topic"},
		Help: "Offsets of the source that the copy lacks.",
	}
	lagSeconds = &obs.Desc{
		Name: "kalda_mirror_lag_seconds", Kind: obs.KindGauge, Labels: []string{"topic"},
		Help: "Time since the copy had all that the source had. During the first copy, time since the tool's start.",
	}
	stoppedPartitions = &obs.Desc{
		Name: "kalda_mirror_stopped_partitions", Kind: obs.KindGauge, Labels: []string{"topic"},
		Help: "Partitions that are not copied until an operator acts.",
	}
	copiedBytes = &obs.Desc{
		Name: "kalda_mirror_copied_bytes_total", Kind: obs.KindCounter, Help: "Bytes that this process has copied.",
	}
)

func (d *display) collect(emit func(obs.Sample)) {
	r := d.latest.Load()
	emit(obs.Sample{Desc: copiedBytes, Value: float64(r.Bytes)})
	for _, t := range r.Topics {
		if t.State == mirror.StatePromoted && countStopped(t) == 0 {
			continue
		}
		topic, behind := []string{t.Name}, time.Since(cmp.Or(t.CaughtUp, d.started))
		emit(obs.Sample{Desc: lagOffsets, Values: topic, Value: float64(t.Lag)})
		emit(obs.Sample{Desc: lagSeconds, Values: topic, Value: max(behind.Seconds(), 0)})
		emit(obs.Sample{Desc: stoppedPartitions, Values: topic, Value: float64(countStopped(t))})
	}
}

func serveMetrics(ctx context.Context, address string, d *display) (io.Closer, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("--metrics-address: %w", err)
	}
	registry := &obs.Registry{}
	registry.OnScrape(d.collect)
	routes := http.NewServeMux()
	routes.Handle("GET /metrics", registry.Handler())
	server := &http.Server{Handler: routes, ReadTimeout: 10 * time.Second, WriteTimeout: time.Minute}
	go func() { _ = server.Serve(listener) }() // It ends with Close.
	d.line.Println(fmt.Sprintf("Metrics are at http://%s/metrics", listener.Addr()))
	return server, nil
}
