package balance

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/kalda/kalda/internal/balancer"
	"github.com/kalda/kalda/internal/core/balance"
	"github.com/kalda/kalda/internal/tool/cli"
)

// logInterval is the time between progress lines when the output is not a terminal.
const logInterval = 10 * time.Second

// printer writes the commands' output. On a terminal, progress is one line that is rewritten.
type printer struct {
	w             io.Writer
	isTerminal    bool
	lineOpen      bool // the cursor is still on the progress line
	lastStatus    balance.Status
	lastPrintedAt time.Time
}

func newPrinter(env *cli.Env) *printer {
	return &printer{w: env.Out, isTerminal: cli.IsTerminal(env.Out)}
}

func (p *printer) endProgressLine() {
	if p.lineOpen {
		fmt.Fprintln(p.w)
		p.lineOpen = false
	}
}

func (p *printer) printLine(text string) {
	p.endProgressLine()
	fmt.Fprintln(p.w, text)
}

func (p *printer) printPlan(plan *balance.Plan, view *balancer.View, listMoves bool) {
	for _, warning := range view.Warnings {
		p.printLine("Warning: " + warning)
	}
	if listMoves && len(plan.Moves) > 0 {
		table := tabwriter.NewWriter(p.w, 0, 0, 2, ' ', 0)
		fmt.Fprintln(table, "PARTITION\tFROM\tTO\tTO-COPY\tREASON")
		for _, m := range plan.Moves {
			bytesToCopy := "-"
			if n := len(m.Added()); n > 0 {
				bytesToCopy = cli.FormatBytes(int64(n) * m.Size)
			}
			fmt.Fprintf(table, "%v\t%s\t%s\t%s\t%v\n", m.ID, cli.JoinIDs(m.From), cli.JoinIDs(m.To), bytesToCopy,
				m.Reason)
		}
		_ = table.Flush()
		fmt.Fprintln(p.w)
	}
	p.printBrokers(plan.Brokers)
	p.printNotes(plan.Notes)
	p.printBlocked(plan.Blocked)
	p.printHazards(plan.Moves)
	if plan.Resumed > 0 {
		p.printLine(fmt.Sprintf("Still in progress from an earlier run, and counted as done in the table above: %s.",
			cli.CountOf(plan.Resumed, "move")))
	}
	if len(plan.Moves) == 0 {
		p.printLine("No move is planned.")
		return
	}
	replicas, bytes := plan.CopyTotals()
	p.printLine(fmt.Sprintf("Planned: %s, copying %s (%s).", cli.CountOf(len(plan.Moves), "move"),
		cli.CountOf(replicas, "replica"), cli.FormatBytes(bytes)))
}

// planObjects returns a JSON object for each move, and then one for each partition that cannot be moved.
func planObjects(plan *balance.Plan) []cli.Object {
	var objects []cli.Object
	for _, m := range plan.Moves {
		objects = append(objects, cli.Object{
			"topic": m.ID.Topic, "partition": m.ID.Partition, "blocked": false, "reason": m.Reason.String(),
			"from": m.From, "to": m.To, "bytes_to_copy": int64(len(m.Added())) * m.Size, "hazards": m.Hazards,
		})
	}
	for _, b := range plan.Blocked {
		objects = append(objects, cli.Object{
			"topic": b.ID.Topic, "partition": b.ID.Partition, "blocked": true, "reason": b.Why,
		})
	}
	return objects
}

func (p *printer) printBrokers(loads []balance.BrokerLoad) {
	formatChange := func(before, after any) string {
		if before == after {
			return fmt.Sprint(before)
		}
		return fmt.Sprintf("%v -> %v", before, after)
	}
	table := tabwriter.NewWriter(p.w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "BROKER\tRACK\tREPLICAS\tLEADERS\tSIZE\tSTATE")
	for _, b := range loads {
		state, rack := "up", b.Rack
		if b.Down {
			state = "down"
		}
		if b.FailedDisk {
			state += ", failed disk"
		}
		if b.Drain {
			state += ", draining"
		} else if b.Overfull {
			state += ", disk above --max-disk-percent"
		}
		rack = cmp.Or(rack, "-")
		fmt.Fprintf(table, "%d\t%s\t%s\t%s\t%s\t%s\n", b.ID, rack,
			formatChange(b.Before.Replicas, b.After.Replicas),
			formatChange(b.Before.Leaders, b.After.Leaders),
			formatChange(cli.FormatBytes(b.Before.Bytes), cli.FormatBytes(b.After.Bytes)), state)
	}
	_ = table.Flush()
}

// printBlocked lists the partitions that cannot be moved, one line for each reason.
func (p *printer) printBlocked(all []balance.Blocked) {
	byReason := map[string][]string{}
	for _, b := range all {
		byReason[b.Why] = append(byReason[b.Why], b.ID.String())
	}
	for _, why := range slices.Sorted(maps.Keys(byReason)) {
		p.printLine(fmt.Sprintf("Cannot move, because %s: %s", why, strings.Join(byReason[why], " ")))
	}
}

// printHazards lists the partitions whose moves can do harm, one line for each hazard.
func (p *printer) printHazards(moves []balance.Move) {
	byHazard := map[string][]string{}
	for _, m := range moves {
		for _, hazard := range m.Hazards {
			byHazard[hazard] = append(byHazard[hazard], m.ID.String())
		}
	}
	for _, hazard := range slices.Sorted(maps.Keys(byHazard)) {
		p.printLine(fmt.Sprintf("Warning: planned although %s: %s", hazard, strings.Join(byHazard[hazard], " ")))
	}
}

func (p *printer) printNotes(notes []string) {
	for _, note := range notes {
		p.printLine(note)
	}
}

// printThrottleNotice says how the plan will be throttled, and what happens if the run is interrupted. It
// prints nothing if no replica needs to be copied. rate is the value of --throttle.
func (p *printer) printThrottleNotice(plan *balance.Plan, view *balancer.View, rate int64) {
	if copies, _ := plan.CopyTotals(); copies+plan.Resumed == 0 {
		return
	}
	if rate > 0 {
		p.printLine(fmt.Sprintf("Copying at up to %s/s for each broker.", cli.FormatBytes(rate)))
	}
	for _, b := range view.Brokers {
		hasOwn := slices.ContainsFunc(b.Rates[:], balance.IsManualThrottleRate) || b.FileRates != [2]int64{}
		if rate > 0 && hasOwn {
			p.printLine(fmt.Sprintf("Broker %d has a throttle of its own, which applies instead of --throttle.", b.ID))
		}
	}
	p.printLine("If you interrupt this command, the moves in progress continue. Run it again to finish the plan and remove the throttles.")
}

func (p *printer) printProgress(s balance.Status) {
	total := s.Finished + s.Running + s.Pending
	if s.Waiting != "" && s.Waiting != p.lastStatus.Waiting {
		p.printLine("Waiting: " + s.Waiting + ".")
	}
	if s.Stalled && !p.lastStatus.Stalled {
		p.printLine("The amount of data left to copy has not decreased for a minute. " +
			"If the partitions grow faster than they are copied, run this again with a higher --throttle.")
	}
	for _, text := range s.NewlyOutrun {
		p.printLine(text)
	}
	justFinished := s.Finished == total && p.lastStatus.Finished < total
	p.lastStatus = s
	// Without a terminal, print a line every logInterval while moves remain, and once when the last move ends.
	isRepeatDue := s.Finished != total && time.Since(p.lastPrintedAt) >= logInterval
	isLineDue := p.isTerminal || justFinished || isRepeatDue
	if total == 0 || !isLineDue {
		return
	}
	const width = 20
	filled := width * s.Finished / total
	if s.BytesLeft > 0 {
		filled = int(width * s.BytesCopied / (s.BytesCopied + s.BytesLeft))
	}
	line := fmt.Sprintf("[%s%s] %d/%d moves done, %d running, %s left", strings.Repeat("#", filled),
		strings.Repeat(".", width-filled), s.Finished, total, s.Running, cli.FormatBytes(s.BytesLeft))
	p.lastPrintedAt = time.Now()
	if !p.isTerminal {
		p.printLine(line)
		return
	}
	fmt.Fprintf(p.w, "\r%-79s", line)
	p.lineOpen = true
	if s.Done {
		p.endProgressLine()
	}
}
