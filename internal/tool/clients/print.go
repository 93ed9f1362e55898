package clients

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/obs/traffic"
	"github.com/kalda/kalda/internal/tool/cli"
)

// printTables prints the first rows of each list. It leaves out the tables of topics if none is active.
func printTables(out io.Writer, all *traffic.Report, top int) error {
	shown := all.Top(top)
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	printRow(w, "USER", "CLIENT-ID", "HOST", "SOFTWARE", "CONNS", "REQ/S", "IN/S", "OUT/S", "THROTTLE",
		"ERRORS/S")
	for _, c := range shown.Clients {
		throttle := ""
		if c.ThrottleMs > 0 {
			throttle = (time.Duration(c.ThrottleMs) * time.Millisecond).String()
		}
		errors := strings.TrimSpace(formatRate(c.Errors) + " " + strings.Join(c.RecentErrors, ","))
		printRow(w, c.User, c.ClientID, c.Host, strings.Join(c.Software, ", "), c.Connections,
			formatRate(c.Requests), formatBytes(c.BytesIn), formatBytes(c.BytesOut), throttle, errors)
	}
	printOmitted(w, len(all.Clients)-top)
	if len(shown.Topics) == 0 {
		return w.Flush()
	}

	fmt.Fprintln(w)
	printRow(w, "TOPIC", "RECORDS/S", "IN/S", "OUT/S")
	for _, t := range shown.Topics {
		printRow(w, t.Topic, formatRate(t.RecordsIn), formatBytes(t.BytesIn), formatBytes(t.BytesOut))
	}
	printOmitted(w, len(all.Topics)-top)

	fmt.Fprintln(w)
	printRow(w, "TOPIC", "PARTITION", "BROKER", "RECORDS/S", "IN/S", "OUT/S")
	for _, p := range shown.Partitions {
		printRow(w, p.Topic, p.Partition, p.Broker,
			formatRate(p.RecordsIn), formatBytes(p.BytesIn), formatBytes(p.BytesOut))
	}
	printOmitted(w, len(all.Partitions)-top)
	return w.Flush()
}

// printRow escapes control characters, because clients choose their own names.
func printRow(w io.Writer, cells ...any) {
	texts := make([]string, len(cells))
	for i, cell := range cells {
		texts[i] = cmp.Or(printable.Line(fmt.Sprint(cell)), "-")
	}
	fmt.Fprintln(w, strings.Join(texts, "\t"))
}

func printOmitted(w io.Writer, rows int) {
	if rows > 0 {
		fmt.Fprintf(w, "... and %d more; --top 0 shows all\n", rows)
	}
}

func formatRate(perSecond float64) string {
	if perSecond > 0 && perSecond < 10 {
		return fmt.Sprintf("%.1f", perSecond)
	}
	return fmt.Sprintf("%.0f", perSecond)
}

func formatBytes(perSecond float64) string { return cli.FormatBytes(int64(math.Round(perSecond))) }
