package mirror

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/kalda/kalda/internal/format/mirrorlog"
	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/transfer/mirror"
)

func printJSON(w io.Writer, r mirror.Report) error {
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	return encoder.Encode(r)
}

// printReport prints a table of the topics, then what is wrong with each, and then what to do.
func printReport(w io.Writer, r mirror.Report, now time.Time) {
	age := func(t time.Time) string {
		if t.IsZero() {
			return "-"
		}
		return max(now.Sub(t), 0).Round(time.Second).String() + " ago"
	}
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "TOPIC\tSTATE\tPARTITIONS\tLAG\tCAUGHT-UP\tGROUPS-COPIED\tMIRROR-SEEN")
	for _, t := range r.Topics {
		state := t.State
		if state == mirror.StateMirroring && len(t.Stopped()) > 0 {
			state = "stopped"
		}
		lag := "?"
		if knowsLag(t) {
			lag = fmt.Sprint(t.Lag)
		}
		fmt.Fprintf(table, "%s\t%s\t%d\t%s\t%s\t%s\t%s\n", t.Name, state, len(t.Partitions), lag,
			age(t.CaughtUp), age(t.Groups), age(t.Heartbeat))
	}
	_ = table.Flush()
	if r.Bytes > 0 {
		fmt.Fprintf(w, "Copied %s.\n", cli.FormatBytes(r.Bytes))
	}
	if r.SourceError != "" {
		fmt.Fprintf(w, "The lag is the last that a mirror saw, because the present one needs the source (%s).\n", printable.Line(r.SourceError))
	}
	for _, name := range r.Unverified {
		fmt.Fprintf(w, "Deleted keys may remain in %s, which the mirror has yet to check for missed tombstones.\n", name)
	}
	for _, line := range r.LeftBehind {
		fmt.Fprintf(w, "A switch will not copy %s.\n", printable.Line(line))
	}
	var advice []string
	for _, t := range r.Topics {
		for _, line := range printFindings(w, t, now) {
			if !slices.Contains(advice, line) {
				advice = append(advice, line)
			}
		}
		if r.DryRun && t.State == mirror.StateMirroring {
			printLosses(w, t, now)
		}
	}
	if r.DryRun {
		advice = append(advice, "This was a dry run. The topics are unchanged.")
	}
	for _, line := range advice {
		fmt.Fprintln(w, line)
	}
}

// knowsLag is false until the source has told its ends, and for a stop that shows no lag.
func knowsLag(t mirror.TopicReport) bool {
	unknown := func(p mirror.PartitionReport) bool { return p.SourceEnd < 0 || p.Cause != "" && t.Lag == 0 }
	return len(t.Partitions) > 0 && !slices.ContainsFunc(t.Partitions, unknown)
}

// printFindings prints what concerns one topic, and returns the advice for it.
func printFindings(w io.Writer, t mirror.TopicReport, now time.Time) (advice []string) {
	if t.Problem != "" {
		fmt.Fprintf(w, "%s: %s.\n", t.Name, printable.Line(t.Problem))
	}
	for _, p := range t.Stopped() {
		fmt.Fprintf(w, "%s-%d is stopped at offset %d (%s): %s.\n", t.Name, p.Partition, p.End, p.Cause, printable.Line(p.Stopped))
		if p.Cause.Acceptable() {
			advice = append(advice, "To go on without what the source has deleted, run the mirror with --accept-gap TOPIC.")
		}
		advice = append(advice, "To copy a stopped topic afresh, delete it on the destination. To use it as it is, run `kalda mirror failover` for it.")
	}
	if t.Refusal != "" {
		fmt.Fprintf(w, "%s is not copied: %s.\n", t.Name, printable.Line(t.Refusal))
		return append(advice, "--exclude-topics leaves a topic out.")
	}
	switch t.State {
	case mirror.StateWaiting:
		if t.Problem == "" {
			fmt.Fprintf(w, "%s has no copy on the destination.\n", t.Name)
		}
	case mirror.StateSealed:
		advice = append(advice, "A sealed topic takes no records at all. Run `kalda mirror promote` or `failover` again to finish.")
	case mirror.StateMirroring:
		if now.Sub(t.Heartbeat) > mirrorlog.MaxHeartbeatInterval {
			advice = append(advice, "No mirror is running for the topics that none has seen lately.")
		}
	case mirror.StatePromoted:
		if t.Failover {
			printLosses(w, t, t.Promoted)
			advice = append(advice, "After a failover, a transaction may have survived in only some of its partitions.")
		}
		if t.Omission == mirrorlog.Stranded && !t.Failover {
			printStranded(w, t)
		}
		if t.Omission == mirrorlog.Stranded || t.Omission == mirrorlog.FailedOver {
			advice = append(advice, "Both clusters take writes. Choose one, save what only the other has, and delete the topic there.")
		}
		advice = append(advice, "The promoted topics take writes. Restart their clients with the destination's address.")
	}
	return advice
}

func printStranded(w io.Writer, t mirror.TopicReport) {
	for _, p := range t.Partitions {
		if p.SourceEnd > p.End {
			fmt.Fprintf(w, "  %s-%d: only the source has offsets %d to %d.\n", t.Name, p.Partition, p.End, p.SourceEnd-1)
		}
	}
}

func printLosses(w io.Writer, t mirror.TopicReport, failover time.Time) {
	moment := func(at time.Time) string {
		before := max(failover.Sub(at), 0).Round(time.Second)
		return fmt.Sprintf("%s, %s before the failover", at.UTC().Format(time.RFC3339), before)
	}
	fmt.Fprintf(w, "What may be lost of %s:\n", t.Name)
	if t.CaughtUp.IsZero() {
		fmt.Fprintln(w, "  Records of any age, because the first copy is not known to have finished.")
	} else {
		fmt.Fprintf(w, "  Records that the source got after %s.\n", moment(t.CaughtUp))
	}
	for _, p := range t.Partitions {
		if p.SourceEnd > p.End {
			fmt.Fprintf(w, "  %s-%d: offsets %d to %d, which the source had, and any later ones.\n",
				t.Name, p.Partition, p.End, p.SourceEnd-1)
		} else {
			fmt.Fprintf(w, "  %s-%d: any offsets from %d on.\n", t.Name, p.Partition, p.End)
		}
		if p.Unstable > 0 {
			fmt.Fprintf(w, "  %s-%d: transactions within offsets %d to %d, which the source may have committed.\n",
				t.Name, p.Partition, p.End-p.Unstable, p.End-1)
		}
	}
	if t.Aborted > 0 {
		fmt.Fprintf(w, "  Aborted: %s, counted in each partition.\n", cli.CountOf(int(t.Aborted), "open transaction"))
	}
	if t.Groups.IsZero() {
		fmt.Fprintln(w, "  The groups' positions, which are not known to have been copied.")
	} else {
		fmt.Fprintf(w, "  The groups' commits after %s. Consumers read those records again.\n", moment(t.Groups))
	}
}
